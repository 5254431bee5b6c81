package raftnet

import (
	"bufio"
	"context"
	"net"
	"sync"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// DialRequests returns a connection that the peer's Mux passes to its Config.Requests. If dial is not nil,
// it replaces Config.Dial.
func (m *Mux) DialRequests(ctx context.Context, node string, dial func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	if m.ctx.Err() != nil {
		return nil, errMuxClosed
	}
	if dial == nil {
		dial = m.cfg.Dial
	}
	return m.dialPeer(ctx, dial, node, wire.ConnRequests)
}

// serveRequests passes a connection to Config.Requests, and waits until that has closed it.
func (m *Mux) serveRequests(conn net.Conn, r *bufio.Reader) {
	if m.cfg.Requests == nil {
		return
	}
	closed := make(chan struct{})
	m.cfg.Requests(&requestConn{Conn: conn, r: r, closed: sync.OnceFunc(func() { close(closed) })})
	<-closed
}

// requestConn is a connection whose hello has been read through r.
type requestConn struct {
	net.Conn

	r      *bufio.Reader
	closed func()
}

func (c *requestConn) Read(p []byte) (int, error) { return c.r.Read(p) }

func (c *requestConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}
