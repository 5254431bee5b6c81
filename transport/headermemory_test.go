package transport

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

const (
	getHead     = "GET /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\n"
	chunkedHead = "POST /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n"
)

// fields returns n distinct short names, each followed by suffix.
func fields(n int, suffix string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "%x%s", i, suffix)
	}
	return b.String()
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// holdRequests ignores the body of a GET and reads any other. After a chunked POST, it waits
// for the client to leave.
func holdRequests(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
	if r.Method != http.MethodGet {
		_, _ = io.Copy(io.Discard, r.Body)
	}
	if r.Method == http.MethodPost && r.ContentLength < 0 {
		<-r.Context().Done()
	}
	return nil
}

// The budget must be charged at least what net/http keeps, whatever the shape of the headers.
func TestHeaderMemoryEstimate(t *testing.T) {
	const connections = 16
	measure := func(t *testing.T, config ServerConfig, network network, text string) (heap, charged int64) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			config.Budget = membudget.New(1 << 30)
			x := newTestServer(t, &fakeDispatcher{call: holdRequests}, network, config, gateway.Config{}, MetricHooks{})
			before := liveHeap()
			for range connections {
				conn, _ := x.raw(t, text[:1])
				go func() { _, _ = io.Copy(io.Discard, conn) }()            // a pipe has no buffer for responses
				for part := range strings.SplitAfterSeq(text[1:], "\x00") { // a zero byte ends a read
					if _, err := io.WriteString(conn, part); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
			}
			synctest.Wait()
			heap, charged = liveHeap()-before, config.Budget.Held(membudget.Headers)
		})
		return heap / connections, charged / connections
	}
	secure := ServerConfig{TLS: testTLS()}
	baseHeap, baseCharged := measure(t, ServerConfig{}, memory, getHead)
	for name, text := range map[string]string{
		"a long line":          getHead + "X: " + repeat("x", 48<<10) + "\r\nY: y",
		"a folded line":        getHead + "X: x\r\n " + repeat("x", 48<<10) + "\r\nY: y",
		"many fields":          getHead + fields(8000, ":\n"),
		"fields in one read":   getHead + fields(750, ":\n"),
		"one repeated field":   getHead + repeat("a:\n", 1300),
		"a pipelined request":  getHead + "\r\n" + getHead + fields(750, ":\n"),
		"empty lines first":    "POST /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n\r\n\x00" + "\r\n\r\n" + getHead + fields(750, ":\n"),
		"an idle connection":   "GET /objects/ChatRoom/x?" + repeat("x", 48<<10) + " HTTP/1.1\r\nHost: n\r\n\r\n",
		"announced trailers":   chunkedHead + "Trailer: " + fields(8000, ",") + "\r\n\r\n",
		"unannounced trailers": chunkedHead + "\r\n" + fmt.Sprintf("1000\r\n%s\r\n0\r\n", repeat("x", 0x1000)) + fields(600, ":\r\n") + "\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			heap, charged := measure(t, ServerConfig{}, memory, text)
			_, encrypted := measure(t, secure, overTLS(memory), text)
			heap, charged, encrypted = heap-baseHeap, charged-baseCharged, encrypted-baseCharged-TLSBytes
			t.Logf("%d bytes on the wire, %d on the heap, %d charged, %d with TLS", len(text), heap, charged, encrypted)
			if least := heap - RequestBytes; charged < least || encrypted < least {
				t.Errorf("%d bytes are charged, and %d with TLS, but the headers take %d", charged, encrypted, heap)
			}
		})
	}
}

func TestHeaderMemoryIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := membudget.New(1 << 30)
		x := newTestServer(t, &fakeDispatcher{call: holdRequests}, memory, ServerConfig{Budget: budget}, gateway.Config{}, MetricHooks{})
		conn, responses := x.raw(t, getHead+"\r\n")
		_, _ = http.ReadResponse(responses, nil)
		exchange := func(request string) {
			if _, err := io.WriteString(conn, request); err != nil {
				t.Fatal(err)
			}
			response, err := http.ReadResponse(responses, nil)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			synctest.Wait()
		}
		body := repeat(repeat("x", 80)+"\n", 1200)
		for _, tc := range []struct {
			request   string
			pipelined bool // it has so many lines that they could include the next request
		}{
			{request: getHead + fields(40, ": x\r\n") + "\r\n"},
			{request: getHead + "X: " + repeat("x", 48<<10) + "\r\n\r\n"},
			{request: getHead + fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body)}, // the server discards the body
			{getHead + fields(200, ": x\r\n") + "\r\n", true},
			{getHead + "Content-Length: 1000\r\n\r\n" + repeat("\n", 1000), true},
			{strings.Replace(chunkedHead, "POST", "PUT", 1) + "\r\n" + repeat("1\r\nx\r\n", 1000) + "0\r\n\r\n", true},
		} {
			if exchange(tc.request); tc.pipelined {
				exchange(getHead + "\r\n")
			}
			if held := budget.Held(membudget.Headers); held != ConnectionBytes {
				t.Errorf("after %.80q, an idle connection is charged %d bytes, want %d", tc.request, held, ConnectionBytes)
			}
		}
		if _, err := io.WriteString(conn, getHead+fields(8000, ":\n")); err != nil {
			t.Fatal(err)
		}
		conn.Close()
		synctest.Wait()
		if held := budget.Total(); held != 0 {
			t.Errorf("%d bytes are charged after the connection has closed", held)
		}
	})
}

func TestSocketDoesNotKeepItsHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := membudget.New(1 << 30)
		x := newTestServer(t, &fakeDispatcher{}, memory, ServerConfig{Budget: budget}, gateway.Config{}, MetricHooks{})
		defer x.stop()
		const sockets = 16
		open := func(query string) (heap int64) {
			before := liveHeap()
			for range sockets {
				send(t, x.open(t, lobbyPath+query, nil), "%s", repeat("\n", 2000))
			}
			synctest.Wait()
			return (liveHeap() - before) / sockets
		}
		if short, long := open(""), open("?"+repeat("x", 60<<10)); long > short+30<<10 {
			t.Errorf("a socket takes %d bytes, but %d with a long URL", short, long)
		}
		if held := budget.Held(membudget.Headers); held != 2*sockets*ConnectionBytes {
			t.Errorf("a socket is charged %d bytes, want %d", held/2/sockets, ConnectionBytes)
		}
	})
}

// Under authentication, a socket keeps parts of its handshake.
func TestSocketIsChargedForItsGrant(t *testing.T) {
	long := repeat("x", 48<<10)
	for name, tc := range map[string]struct {
		path   string
		header http.Header
	}{
		"the path of an anonymous client":  {path: lobbyPath + "/" + long},
		"the query of a Worker":            {"/worker?" + long, http.Header{"Authorization": {"Bearer user-a"}}},
		"the headers for an Authenticator": {lobbyPath, http.Header{"Authorization": {"Bearer user-a"}, "X": {long}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				budget := membudget.New(1 << 30)
				x := newLimitedServer(t, ServerConfig{Budget: budget}, true)
				defer x.stop()
				conn := x.open(t, tc.path, tc.header)
				synctest.Wait()
				if held := budget.Total(); held < int64(len(long)) {
					t.Errorf("the socket is charged %d bytes, but keeps %d", held, len(long))
				}
				conn.Close()
				synctest.Wait()
				if held := budget.Total(); held != 0 {
					t.Errorf("%d bytes are charged after the socket has closed", held)
				}
			})
		})
	}
}

// Headers are evicted even if each is smaller than the budget's exemption. Together they could
// otherwise fill the budget, and get other clients evicted.
func TestSmallHeadersAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := membudget.New(1 << 20)
		x := newTestServer(t, &fakeDispatcher{call: holdRequests}, memory, ServerConfig{Budget: budget}, gateway.Config{}, MetricHooks{})
		for range 34 {
			x.raw(t, chunkedHead+fields(150, ":\n")+"\r\n")
			synctest.Wait()
		}
		if held := budget.Total(); held > budget.Limit() {
			t.Errorf("%d bytes are in use, want at most %d", held, budget.Limit())
		}
	})
}

func TestLargeHeadersGetBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := membudget.New(10 << 20)
		x := newTestServer(t, &fakeDispatcher{call: holdRequests}, memory, ServerConfig{Budget: budget}, gateway.Config{}, MetricHooks{})
		took := func(rest string) time.Duration {
			began := time.Now()
			conn, responses := x.raw(t, getHead+rest)
			defer conn.Close()
			if _, err := responses.ReadByte(); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		large := fields(200, ": x\r\n") + "\r\n"
		if d := took(large); d != 0 {
			t.Errorf("large headers waited %v without memory pressure", d)
		}
		budget.Add(membudget.Objects, 9<<20)
		if d := took(large); d != time.Second {
			t.Errorf("large headers waited %v under memory pressure, want 1s", d)
		}
		if d := took("Content-Length: 2000\r\n\r\n" + repeat(repeat("x", 19)+"\n", 100)); d != 0 {
			t.Errorf("small headers before a body of 100 lines waited %v", d)
		}
	})
}
