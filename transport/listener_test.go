package transport

import (
	"net"
	"syscall"
	"testing"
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
		socket, ok := c.(syscall.Conn)
		if ok {
			_, err = socket.SyscallConn()
		}
		return ok && err == nil
	}
	if !exposes(accepted) {
		t.Error("a TCP connection does not expose its socket")
	}
	if exposes(&tlsConn{client: accepted.(*clientConn)}) || exposes(&clientConn{Conn: struct{ net.Conn }{client}}) {
		t.Error("a wrapped connection exposes its socket, so frames would bypass the wrapper")
	}
}
