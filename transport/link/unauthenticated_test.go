package link

import (
	"context"
	"fmt"
	"net"
	"testing"
)

type fakeConn struct {
	net.Conn
	address net.Addr
	closed  bool
}

func connFrom(ip string) *fakeConn {
	return &fakeConn{address: &net.TCPAddr{IP: net.ParseIP(ip), Port: 1}}
}

func (c *fakeConn) RemoteAddr() net.Addr { return c.address }
func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

// dialFrom dials from the given local address.
func dialFrom(t *testing.T, ip, address string) net.Conn {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	conn, err := d.DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Skipf("this machine does not dial from %s: %v", ip, err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestIdleConnectionsDoNotBlockPeers(t *testing.T) {
	_, client, address, log := linkPair(t, clusterKey(1), clusterKey(1))
	log.mu.Lock()
	log.wrote = nil
	log.mu.Unlock()
	for i := range maxPending + 2*maxPendingPerAddress {
		dialFrom(t, fmt.Sprintf("127.0.1.%d", 1+i%40), address)
	}
	ctx, cancel := context.WithTimeout(t.Context(), handshakeWait)
	defer cancel()
	if err := echo(ctx, client, address, ProtocolRaft); err != nil {
		t.Errorf("a peer's call with idle unauthenticated connections open = %v, want nil\n%s", err, log)
	}
}
