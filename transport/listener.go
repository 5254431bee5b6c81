package transport

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// What each connection costs about, be it a socket or silent, and what a request under
// way costs besides, also one that does nothing. The ledger counts it.
const (
	ConnectionBytes = 8 << 10
	RequestBytes    = 16 << 10
)

// writeChunkBytes is how much must move within one write time-out.
const writeChunkBytes = 64 << 10

// boundedListener accepts at most a fixed number of connections at a time. Those
// beyond it learn at once that there is no room.
type boundedListener struct {
	net.Listener

	open    *connlimit.Shares
	proxies proxies // whose connections are many clients'
	stall   time.Duration
	events  Events
	refuser *refuser
	ledger  *membudget.Ledger
}

func newBoundedListener(l net.Listener, cfg ServerConfig, trusted proxies) *boundedListener {
	return &boundedListener{
		Listener: l,
		open:     connlimit.NewShares(cfg.Connections),
		proxies:  trusted,
		stall:    cfg.WriteStall,
		events:   cfg.Events,
		refuser:  newRefuser(),
		ledger:   cfg.Ledger,
	}
}

// Accept implements net.Listener.
func (l *boundedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		from := connlimit.AddressOf(c.RemoteAddr())
		if l.proxies.include(from) {
			from = netip.Addr{}
		}
		from = connlimit.ClientAddress(from)
		if l.open.Take(from) != nil {
			l.events.ConnRefused()
			l.refuser.refuse(c)
			continue
		}
		boundUnsent(c)
		l.ledger.Add(membudget.Heads, ConnectionBytes)
		l.events.ConnOpened()
		return &edgeConn{Conn: c, listener: l, from: from}, nil
	}
}

// Close implements net.Listener. Accepted connections stay open.
func (l *boundedListener) Close() error {
	err := l.Listener.Close()
	l.refuser.close()
	return err
}

// edgeConn is a client's connection. Each chunk of a Write must be taken within
// the listener's write time-out, so a client that stops reading cannot hold a
// goroutine and its buffers for ever, while a slow one that reads can.
type edgeConn struct {
	net.Conn

	listener *boundedListener
	from     netip.Addr // the client's, see actor.ClientOf
	head     headCount
	cut      atomic.Bool // nothing more is written
	once     sync.Once
	quiet    bool // no request is under way; of farewell.connState
}

type connKey struct{}

// connContext tells all requests of a connection whose they are.
func connContext(ctx context.Context, c net.Conn) context.Context {
	if edge, ok := c.(*edgeConn); ok && edge.from.IsValid() {
		ctx = actor.WithClient(ctx, edge.from)
	}
	return context.WithValue(ctx, connKey{}, c)
}

// Write implements net.Conn.
func (c *edgeConn) Write(p []byte) (int, error) {
	written := 0
	for {
		chunk := p[written:min(len(p), written+writeChunkBytes)]
		if err := c.Conn.SetWriteDeadline(time.Now().Add(c.listener.stall)); err != nil {
			return written, err
		}
		if c.cut.Load() {
			return written, os.ErrDeadlineExceeded
		}
		n, err := c.Conn.Write(chunk)
		written += n
		if err != nil || written >= len(p) {
			return written, err
		}
	}
}

// SetWriteDeadline implements net.Conn. One that has passed ends the connection's
// writes for good, also the one under way; any other is replaced with the next chunk.
func (c *edgeConn) SetWriteDeadline(t time.Time) error {
	if !t.IsZero() && !t.After(time.Now()) {
		c.cut.Store(true)
	}
	return c.Conn.SetWriteDeadline(t)
}

// Read implements net.Conn.
func (c *edgeConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.head.read(c, n)
	return n, err
}

// CloseWrite ends the connection in one direction where the network can, so
// that net/http's last answer on a connection is not lost in a reset.
func (c *edgeConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close implements net.Conn; it frees the listener's slot once.
func (c *edgeConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.head.close()
		c.listener.ledger.Add(membudget.Heads, -ConnectionBytes)
		c.listener.open.Give(c.from)
		c.listener.events.ConnClosed()
	})
	return err
}
