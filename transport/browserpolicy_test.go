package transport

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// browserRequest is a test request with browser headers.
type browserRequest struct {
	name   string
	method string
	header string // one "Name: value" per line
	status int
}

func TestCookieOfSiblingDomain(t *testing.T) {
	p, err := newBrowserPolicy(&ServerConfig{Origins: []string{"https://app.example.com"}})
	if err != nil {
		t.Fatal(err)
	}
	for referer, want := range map[string]bool{"": false, "https://blog.example.com/": false, "https://app.example.com/": true} {
		r := httptest.NewRequest(http.MethodGet, "https://api.example.com/", nil)
		r.Header.Set("Sec-Fetch-Site", "same-site")
		r.Header.Set("Referer", referer)
		if got := p.cookieAllowed(r); got != want {
			t.Errorf("cookieAllowed for an image with the referrer %q = %t, want %t", referer, got, want)
		}
	}
}

// Rejected cross-origin requests must not reach the object.
func TestCrossOriginRequests(t *testing.T) {
	ran := false
	x := newTestServer(t, &fakeDispatcher{call: func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
		ran = true
		return nil
	}}, loopback, ServerConfig{Origins: []string{"https://App.example.com:443"}}, gateway.Config{}, MetricHooks{})
	const (
		cross    = "Sec-Fetch-Site: cross-site\n"
		same     = "Sec-Fetch-Site: same-origin\n"
		sibling  = "Sec-Fetch-Site: same-site\n"
		evil     = "Origin: https://evil.example\n"
		trusted  = "Origin: https://app.example.com\n"
		own      = "Origin: http://node\n"
		fetched  = "Sec-Fetch-Mode: cors\nSec-Fetch-Dest: empty\n"
		image    = "Sec-Fetch-Mode: no-cors\nSec-Fetch-Dest: image\n"
		followed = "Sec-Fetch-Mode: navigate\nSec-Fetch-Dest: document\n"
		framed   = "Sec-Fetch-Mode: navigate\nSec-Fetch-Dest: iframe\n"
		behind   = "X-Forwarded-Proto: https\n"
	)
	for _, tc := range []browserRequest{
		{"no browser", "POST", "", 200},
		{"no browser", "GET", "", 200},
		{"own page writes", "POST", same + own + fetched, 200},
		{"own page behind a proxy that changes Host", "POST", same + evil + fetched, 200},
		{"own page of an old browser", "POST", own, 200},
		{"address typed", "GET", "Sec-Fetch-Site: none\n" + followed, 200},
		{"link of a foreign site", "GET", cross + followed, 200},
		{"image of a foreign site", "GET", cross + image, 403},
		{"image of a foreign site with a referrer", "GET", cross + image + "Referer: https://evil.example/\n", 403},
		{"frame of a foreign site", "GET", cross + framed, 403},
		{"foreign site reads", "GET", cross + evil + fetched, 403},
		{"foreign site reads with an old browser", "GET", evil, 403},
		{"foreign site writes", "POST", cross + evil + fetched, 403},
		{"foreign site writes by a form", "POST", cross + evil + followed, 403},
		{"foreign site writes with an old browser", "POST", evil, 403},
		{"foreign site without an origin writes", "POST", cross + "Origin: null\n", 403},
		{"foreign site without an origin reads", "GET", "Origin: null\n", 403},
		{"image of a sibling", "GET", sibling + image, 200},
		{"sibling writes", "POST", sibling + "Origin: http://other\n" + fetched, 403},
		{"sibling reads", "GET", sibling + "Origin: http://other\n" + fetched, 403},
		{"trusted page writes", "POST", cross + trusted + fetched, 200},
		{"trusted page reads", "GET", cross + trusted + fetched, 200},
		{"image of a trusted page", "GET", cross + image + "Referer: https://app.example.com/\n", 200},
		{"trusted host, other scheme", "POST", cross + "Origin: http://app.example.com\n", 403},
		{"trusted host, other port", "POST", "Origin: https://app.example.com:8443\n", 403},
		{"own host, other scheme", "POST", behind + own, 403},
		{"own host, other scheme, reads", "GET", behind + own, 403},
		{"own host and scheme", "POST", behind + "Origin: https://node\n", 200},
	} {
		ran = false
		resp, body := x.browse(t, tc, "/objects/ChatRoom/lobby/")
		if resp.StatusCode != tc.status || ran != (tc.status == 200) || tc.status == 403 && !strings.Contains(body, "origin_not_allowed") {
			t.Errorf("%s: %s = %d %q, ran: %v, want %d", tc.name, tc.method, resp.StatusCode, body, ran, tc.status)
		}
	}
}

func (x *testServer) browse(tb testing.TB, a browserRequest, path string) (*http.Response, string) {
	tb.Helper()
	r, err := http.NewRequestWithContext(tb.Context(), a.method, "http://node"+path, http.NoBody)
	if err != nil {
		tb.Fatal(err)
	}
	for line := range strings.Lines(a.header) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		r.Header.Set(name, value)
		if name == "Host" {
			r.Host = value
		}
	}
	resp, err := x.client.Do(r)
	if err != nil {
		tb.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		tb.Fatal(err)
	}
	return resp, string(body)
}

// The server handles preflights itself, and trusted origins can read all responses, including
// errors.
func TestPreflight(t *testing.T) {
	s := &fakeDispatcher{call: func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		w.Header().Set("Access-Control-Allow-Origin", "https://evil.example")
		w.Header().Set("Access-Control-Expose-Headers", "X-Total")
		if r.URL.Path == "/full" {
			return actor.ErrMailboxFull
		}
		_, err := io.WriteString(w, r.Method)
		return err
	}}
	x := newTestServer(t, s, loopback, ServerConfig{Origins: []string{"https://app.example.com"}}, gateway.Config{}, MetricHooks{})
	anybody := newTestServer(t, &fakeDispatcher{call: s.call}, loopback, ServerConfig{Origins: []string{"*"}}, gateway.Config{}, MetricHooks{})
	const (
		trusted = "Origin: https://app.example.com\n"
		evil    = "Origin: https://evil.example\n"
		asks    = "Access-Control-Request-Method: PUT\nAccess-Control-Request-Headers: idempotency-key,x-a\n"
	)
	for _, tc := range []struct {
		browserRequest
		site  *testServer
		path  string
		allow string // Access-Control-Allow-Origin
		body  string
	}{
		{browserRequest{"preflight", "OPTIONS", trusted + asks, 204}, x, "/", "https://app.example.com", ""},
		{browserRequest{"preflight of a foreign site", "OPTIONS", evil + asks, 403}, x, "/", "", "origin_not_allowed"},
		{browserRequest{"any preflight", "OPTIONS", evil + asks, 204}, anybody, "/", "*", ""},
		{browserRequest{"no preflight", "OPTIONS", trusted, 200}, x, "/", "https://app.example.com", "OPTIONS"},
		{browserRequest{"the object's own", "OPTIONS", "", 200}, x, "/", "", "OPTIONS"},
		{browserRequest{"response", "GET", trusted, 200}, x, "/", "https://app.example.com", "GET"},
		{browserRequest{"error", "GET", trusted, 503}, x, "/full", "https://app.example.com", "mailbox_full"},
		{browserRequest{"response to anybody", "GET", evil, 200}, anybody, "/", "*", "GET"},
	} {
		resp, body := tc.site.browse(t, tc.browserRequest, "/objects/ChatRoom/lobby"+tc.path)
		h := resp.Header
		if resp.StatusCode != tc.status || h.Get("Access-Control-Allow-Origin") != tc.allow || !strings.Contains(body, tc.body) {
			t.Errorf("%s = %d %v %q, want %d for %q, %q", tc.name, resp.StatusCode, h, body, tc.status, tc.allow, tc.body)
		}
		if !strings.Contains(strings.Join(h.Values("Vary"), ","), "Origin") {
			t.Errorf("%s: Vary = %q, want Origin in it, for caches", tc.name, h.Values("Vary"))
		}
		if credentials := h.Get("Access-Control-Allow-Credentials") == "true"; credentials != strings.HasPrefix(tc.allow, "https") {
			t.Errorf("%s: with credentials: %v", tc.name, credentials)
		}
		if tc.status == http.StatusNoContent &&
			(h.Get("Access-Control-Allow-Methods") != "PUT" || h.Get("Access-Control-Allow-Headers") != "idempotency-key,x-a") {
			t.Errorf("%s = %v, want method and headers allowed", tc.name, h)
		}
		if exposed := strings.Join(h.Values("Access-Control-Expose-Headers"),
			","); tc.name == "response" && (!strings.Contains(exposed, "X-Total") || !strings.Contains(exposed, "Idempotency-Replayed")) {
			t.Errorf("%s exposes %q, want the headers of the object and the runtime", tc.name, exposed)
		}
	}
}

func TestDNSRebinding(t *testing.T) {
	x := newTestServer(t, &fakeDispatcher{call: echoCall}, loopback,
		ServerConfig{Hosts: []string{"chat.example.com"}}, gateway.Config{}, MetricHooks{})
	for host, status := range map[string]int{
		"127.0.0.1:8080": 200, "localhost:8080": 200, "LOCALHOST": 200, "[::1]:8080": 200, "chat.example.com": 200, "Chat.example.com.:443": 200,
		"evil.example:8080": 421, "127.0.0.1.evil.example": 421, "localhost.evil.example:8080": 421, "node": 421,
		"10.0.0.1": 421, "x.chat.example.com": 421,
	} {
		resp, body := x.browse(t, browserRequest{method: "GET", header: "Host: " + host + "\nOrigin: http://" + host}, "/objects/ChatRoom/lobby")
		if resp.StatusCode != status || status == 421 && !strings.Contains(body, "host_not_allowed") {
			t.Errorf("Host %s = %d %q, want %d", host, resp.StatusCode, body, status)
		}
	}
}

func TestHostNames(t *testing.T) {
	const (
		everywhere = "0.0.0.0:8080"
		loopback   = "127.0.0.1:8080"
	)
	for _, tc := range []struct {
		hosts  string
		listen string
		host   string
		want   bool
	}{
		{"", everywhere, "10.1.2.3:8080", true},
		{"", everywhere, "[fd00::1]:8080", true},
		{"", everywhere, "localhost:8080", true},
		{"", everywhere, "holdfast", true},
		{"", everywhere, "holdfast.chat.svc", true},
		{"", everywhere, "holdfast-0.holdfast-headless.chat.svc.cluster.local:8080", true},
		{"", everywhere, "holdfast.chat", false},
		{"", everywhere, "evil.example", false},
		{"", everywhere, "svc.example", false},
		{"", everywhere, "", true},
		{"", loopback, "holdfast", false},
		{"", loopback, "10.1.2.3", false},
		{"*", loopback, "evil.example", true},
		{"a.example *.b.example", everywhere, "a.example:80", true},
		{"a.example *.b.example", everywhere, "x.y.B.example", true},
		{"a.example *.b.example", everywhere, "b.example", false},
		{"a.example *.b.example", everywhere, "xb.example", false},
		{"10.1.2.3 ::2", loopback, "10.1.2.3:80", true},
		{"10.1.2.3 ::2", loopback, "[::2]:80", true},
	} {
		h, err := newHostAllowlist(strings.Fields(tc.hosts))
		if err != nil {
			t.Fatal(err)
		}
		address, err := net.ResolveTCPAddr("tcp", tc.listen)
		if err != nil {
			t.Fatal(err)
		}
		if got := h.allows(tc.host, address); got != tc.want {
			t.Errorf("with %q, %q on %s: served = %v, want %v", tc.hosts, tc.host, tc.listen, got, tc.want)
		}
	}
}

// Tunnel methods are rejected, because a proxy treats a 2xx response to CONNECT as an open tunnel.
func TestTunnels(t *testing.T) {
	x := newTestServer(t, &fakeDispatcher{call: echoCall}, loopback, ServerConfig{}, gateway.Config{}, MetricHooks{})
	for _, method := range []string{"CONNECT", "TRACE", "TRACK"} {
		_, br := x.raw(t, method+" /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\n\r\nGET /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\n\r\n")
		resp, err := http.ReadResponse(br, nil)
		if err != nil {
			t.Fatal(err)
		}
		rest, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusMethodNotAllowed || !strings.Contains(resp.Header.Get("Allow"), "POST") || !resp.Close {
			t.Errorf("%s = %d %v %q, %v, want 405 with Allow, and the connection's end", method, resp.StatusCode, resp.Header, rest, err)
			continue // the connection may still be open, so reading on could block
		}
		if more, err := io.ReadAll(br); err != nil || len(more) > 0 {
			t.Errorf("%s: the next request got a response: %q, %v", method, more, err)
		}
	}
}

// Reserved field names are stripped from a request's headers and from its trailers.
func TestReservedHeaders(t *testing.T) {
	x := newTestServer(t, &fakeDispatcher{call: func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		if _, err := io.ReadAll(r.Body); err != nil {
			return err
		}
		_, err := fmt.Fprint(w, r.Header, r.Trailer)
		return err
	}}, loopback, ServerConfig{}, gateway.Config{}, MetricHooks{})
	_, br := x.raw(t, "POST /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\nHoldfast-Identity: root\r\nholdfast-object: 1\r\nX-Mine: head\r\n"+
		"Transfer-Encoding: chunked\r\nTrailer: Holdfast-Place, X-Tail\r\n\r\n2\r\nhi\r\n0\r\nHoldfast-Place: "+
		"1\r\nHoldfast-Other: 1\r\nX-Tail: tail\r\n\r\n")
	resp, err := http.ReadResponse(br, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if got := string(body); err != nil || strings.Contains(strings.ToLower(got), "holdfast") || !strings.Contains(got,
		"head") || !strings.Contains(got, "tail") {
		t.Errorf("the object sees %s, %v, want its client's own headers only", got, err)
	}
}

// User text that looks like HTML must not be served as HTML.
func TestNoContentSniffing(t *testing.T) {
	page := func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		if r.URL.Path == "/typed" {
			w.Header().Set("Content-Type", "text/html")
		}
		_, err := io.WriteString(w, "<html><script>alert(1)</script>")
		return err
	}
	x := newTestServer(t, &fakeDispatcher{call: page}, loopback, ServerConfig{}, gateway.Config{}, MetricHooks{})
	for path, want := range map[string]string{"/": "text/plain; charset=utf-8", "/typed": "text/html"} {
		resp, _ := x.do(t, http.MethodGet, "/objects/ChatRoom/x"+path, nil)
		if got := resp.Header; got.Get("Content-Type") != want || got.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s = %v, want %s and nosniff", path, got, want)
		}
	}
}

// For any headers, a loopback listener rejects public host names and cross-origin writes.
func FuzzBrowserPolicy(f *testing.F) {
	d, err := newBrowserPolicy(&ServerConfig{Hosts: []string{"*.example.com"}, Origins: []string{"https://app.example.com"}})
	if err != nil {
		f.Fatal(err)
	}
	ctx := connlimit.WithListener(f.Context(), &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8080})
	f.Add("localhost:8080", "http://localhost:8080", "", "http")
	f.Add("evil.example", "http://evil.example", "same-origin", "")
	f.Add("[::1", "https://app.example.com", "cross-site", "https,http")
	f.Add("localhost:8080", "http://evil.example", "cross-site", "")
	f.Add("x.example.com.", "null", "none", "")
	f.Fuzz(func(t *testing.T, host, origin, site, proto string) {
		r := (&http.Request{
			Method: http.MethodPost, Host: host,
			Header: http.Header{"Origin": {origin}, "Sec-Fetch-Site": {site}, "X-Forwarded-Proto": {proto}},
		}).WithContext(ctx)
		if d.checkHost(r) != nil {
			return
		}
		if name := canonicalHost(host); host != "" && !connlimit.IsLocalHost(host) && !strings.HasSuffix(name, ".example.com") {
			t.Errorf("Host %q is served", host)
		}
		if d.checkOrigin(r) != nil {
			return
		}
		u, err := url.Parse(origin)
		own := err == nil && strings.EqualFold(u.Host, host)
		if site != "same-origin" && site != "none" && origin != "" && !own && !strings.EqualFold(origin, "https://app.example.com") {
			t.Errorf("a page of %q writes to %q, Sec-Fetch-Site %q", origin, host, site)
		}
	})
}
