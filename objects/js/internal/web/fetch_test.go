package web

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/andybalholm/brotli"

	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

// startServer starts the HTTP server of the fetch tests and returns its URL.
func startServer(t *testing.T) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("/echo", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("X-Method", r.Method)
		w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
		_, _ = w.Write(append(body, " "+r.Header.Get("Content-Type")+" "+r.Header.Get("User-Agent")+r.Header.Get("Referer")...))
	})
	mux.HandleFunc("/gzip", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		_, _ = io.WriteString(z, "unzipped")
		_ = z.Close()
	})
	mux.HandleFunc("/br", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "br")
		z := brotli.NewWriter(w)
		_, _ = io.WriteString(z, "unpacked")
		_ = z.Close()
	})
	mux.HandleFunc("/to", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/echo", http.StatusTemporaryRedirect)
	})
	mux.HandleFunc("/found", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.FormValue("at"), http.StatusFound) })
	mux.HandleFunc("/credentials", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "["+r.Header.Get("Authorization")+r.Header.Get("Cookie")+r.Header.Get("Proxy-Authorization")+"]")
	})
	mux.HandleFunc("/loop", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/loop", http.StatusFound) })
	mux.HandleFunc("/hangs", func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

func newFetchHost(t *testing.T, allow ...netip.Prefix) (w *testHost, address string) {
	t.Helper()
	address = startServer(t)
	transport := outbound.New(outbound.Config{Allow: allow})
	t.Cleanup(transport.CloseIdleConnections)
	w = newTestHost(t)
	w.fetch = transport
	if _, err := w.run(`globalThis.base = '` + address + `'`); err != nil {
		t.Fatal(err)
	}
	return w, address
}

func TestFetch(t *testing.T) {
	w, _ := newFetchHost(t, netip.MustParsePrefix("127.0.0.0/8"))
	w.want(`
		await (await fetch(base + '/echo', { method: 'POST', body: 'hi' })).text() ⇒ hi text/plain;charset=UTF-8 
		const r = await fetch(new Request(base + '/echo', { method: 'PUT', body: new Uint8Array([104]) })); return [r.status, r.ok, r.headers.get('x-method'), r.headers.getSetCookie()] ⇒ [ 200, true, 'PUT', [ 'a=1', 'b=2' ] ]
		const r = await fetch(base + '/gzip'); return [await r.text(), r.headers.get('content-encoding')] ⇒ [ 'unzipped', null ]
		await (await fetch(base + '/br')).text() ⇒ unpacked
		const r = await fetch(base + '/to', { method: 'POST', body: 'again' }); return [r.redirected, r.url === base + '/echo', await r.text()] ⇒ [ true, true, 'again text/plain;charset=UTF-8 ' ]
		const r = await fetch(base + '/to', { redirect: 'manual' }); return [r.status, r.headers.get('location')] ⇒ [ 307, '/echo' ]
		(await fetch(base + '/to', { redirect: 'error' }).catch((e) => e.name + (e.message.startsWith('fetch failed: the server redirects')))) ⇒ TypeErrortrue
		const r = await fetch(base + '/found?at=/echo', { method: 'DELETE' }); return r.headers.get('x-method') ⇒ DELETE
		const headers = { authorization: 'a', cookie: 'c', 'proxy-authorization': 'p' }; return (await fetch(base + '/found?at=/credentials', { headers })).text() ⇒ [acp]
		const headers = { authorization: 'a', cookie: 'c', 'proxy-authorization': 'p' }; return (await fetch(base + '/found?at=' + base.replace('127.0.0.1', 'localhost') + '/credentials', { headers })).text() ⇒ []
		await fetch(base + '/found?at=file:///etc/passwd') ⇒ TypeError: Fetch API cannot load: file:///etc/passwd
		await fetch(base + '/loop') ⇒ TypeError: Too many redirects.
		await fetch('ftp://a/b') ⇒ TypeError: Fetch API cannot load: ftp://a/b
		await fetch(base + '/echo', { signal: AbortSignal.abort() }) ⇒ AbortError: The operation was aborted
		const c = new AbortController(); const r = await fetch(base + '/hangs', { signal: c.signal }); const text = r.text(); c.abort('enough'); return text.catch((e) => e) ⇒ enough
		const r = await fetch(base + '/echo', { method: 'POST', body: new ReadableStream({ start(c) { c.enqueue(new Uint8Array([104])); c.close(); } }) }); return r.text() ⇒ h  
		const r = await fetch(base + '/echo', { method: 'POST', body: 'x'.repeat(300000) }); let n = 0; for await (const chunk of r.body) n += chunk.length; return n ⇒ 300026
	`)
}

func TestFetchBlocksPrivateAddresses(t *testing.T) {
	w, address := newFetchHost(t)
	for _, url := range []string{address + "/echo", strings.Replace(address, "127.0.0.1", "localhost", 1) + "/to", "http://169.254.169.254/latest/meta-data/"} {
		if got, err := w.run(`return (await fetch('` + url + `')).text()`); err == nil || !strings.Contains(err.Error(), "address blocked") {
			t.Errorf("fetch(%s) = %q, %v, want a rejection", url, got, err)
		}
	}
}

// A fetch is not sent if the writes before it fail to commit.
func TestFetchWaitsForOutputGate(t *testing.T) {
	w, _ := newFetchHost(t, netip.MustParsePrefix("127.0.0.0/8"))
	w.commitErr = errors.New("the writes were lost")
	if got, err := w.run(`return (await fetch(base + '/echo')).text()`); err == nil || !strings.Contains(err.Error(), "the writes were lost") {
		t.Errorf("fetch = %q, %v, want the commit error", got, err)
	}
}
