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

// Estimated fixed costs of a connection and of a request in flight. Both count against the memory
// budget.
const (
	ConnectionBytes = 8 << 10
	RequestBytes    = 16 << 10
)

// writeChunkBytes is how much a client must read within WriteStall.
const writeChunkBytes = 64 << 10

// limitListener limits the number of open connections and rejects the excess immediately.
type boundedListener struct {
	net.Listener

	open    *connlimit.Shares
	proxies proxies // exempt from the per-IP quota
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

// clientConn is a client's connection. Its write timeout applies to each chunk, so a slow reader is
// tolerated but a stalled one is disconnected.
type edgeConn struct {
	net.Conn

	listener *boundedListener
	from     netip.Addr // client IP
	head     headCount
	cut      atomic.Bool // all further writes fail
	once     sync.Once
	quiet    bool // owned by connDrainer.connState
}

type connKey struct{}

// connContext adds the connection and the client IP to ctx.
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

// SetWriteDeadline implements net.Conn. A past deadline fails the current and all later writes. Any
// other deadline is replaced at the next chunk.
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

// CloseWrite half-closes the connection if possible, so that a TCP reset does not discard the last
// response.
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
