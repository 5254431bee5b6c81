package transport

import (
	"net"
	"runtime"
	"testing"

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
