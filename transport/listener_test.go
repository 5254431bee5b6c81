package transport

import (
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/internal/rawsocket"
)

// Without access to the socket, the gateway would silently fall back to slower reads and writes.
func TestClientConnExposesOnlyPlainSockets(t *testing.T) {
	var cfg ServerConfig
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	tcp, dial := loopback(t)
	l := newLimitListener(tcp, cfg, trustedProxies{})
	defer l.Close()
	client, err := dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	exposes := func(c net.Conn) bool {
		lender, ok := c.(rawsocket.Lender)
		return ok && lender.Lend(new(rawsocket.Handle))
	}
	if exposes(&tlsConn{client: accepted.(*clientConn)}) || exposes(&clientConn{Conn: struct{ net.Conn }{client}}) {
		t.Error("a wrapped connection exposes its socket, so frames would bypass the wrapper")
	}
	if !exposes(accepted) && runtime.GOOS == "linux" {
		t.Error("a TCP connection does not expose its socket")
	}
}

// longestRun returns the largest increase of done between two of the caller's turns in the global run
// queue, until done reaches total.
func longestRun(done *atomic.Int64, total int64) (longest int64) {
	for seen := int64(0); seen < total; runtime.Gosched() {
		now := done.Load()
		longest, seen = max(longest, now-seen), now
	}
	return longest
}

// A client whose next request or frame has always arrived must not keep the processor.
func TestBusyConnectionYields(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const mask = "\x00\x00\x00\x00"
	for _, c := range []struct {
		name, head, unit string
		units, limit     int64 // the limit allows for the scheduler's reordering
	}{
		{"requests", "", "GET /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\n\r\n", 200, 4 * requestsPerYield},
		{"messages", handshakeHead, "\x81\x80" + mask, 1000, 128},
	} {
		t.Run(c.name, func(t *testing.T) {
			var done atomic.Int64
			dispatcher := new(fakeDispatcher)
			if c.head == "" {
				dispatcher.call = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error { done.Add(1); return nil }
			}
			sockets := gateway.Config{Events: gateway.MetricHooks{MessageIn: func(int) { done.Add(1) }}}
			conn, _ := newTestServer(t, dispatcher, loopback, ServerConfig{}, sockets, MetricHooks{}).raw(t, "")
			defer conn.Close()
			if _, err := io.WriteString(conn, c.head+strings.Repeat(c.unit, int(c.units))); err != nil {
				t.Fatal(err)
			}
			if longest := longestRun(&done, c.units); longest > c.limit {
				t.Errorf("%d were handled without a yield, want at most %d", longest, c.limit)
			}
		})
	}
}

// zeroConn always has input.
type zeroConn struct{ net.Conn }

func (zeroConn) Read(p []byte) (int, error) { return len(p), nil }

// A request body can be endless, and so can the input that a closing socket discards.
func TestEndlessInputYields(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	conn := &clientConn{Conn: zeroConn{}, listener: &limitListener{}}
	var yielded atomic.Bool
	go yielded.Store(true)
	for range 4 * fullReadsPerYield {
		conn.Read(make([]byte, 16))
	}
	if !yielded.Load() {
		t.Error("no other goroutine ran between the reads")
	}
}
