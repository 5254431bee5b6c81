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
type limitListener struct {
	net.Listener

	open     *connlimit.Quota
	proxies  trustedProxies // exempt from the per-IP quota
	stall    time.Duration
	events   Events
	rejecter *connRejecter
	budget   *membudget.Ledger
}

func newLimitListener(l net.Listener, cfg ServerConfig, trusted trustedProxies) *limitListener {
	return &limitListener{
		Listener: l,
		open:     connlimit.NewQuota(cfg.Connections),
		proxies:  trusted,
		stall:    cfg.WriteStall,
		events:   cfg.Events,
		rejecter: newConnRejecter(),
		budget:   cfg.Budget,
	}
}

// Accept implements net.Listener.
func (l *limitListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		from := connlimit.AddressOf(c.RemoteAddr())
		if l.proxies.contains(from) {
			from = netip.Addr{}
		}
		from = connlimit.ClientAddress(from)
		if l.open.Acquire(from) != nil {
			l.events.ConnRejected()
			l.rejecter.reject(c)
			continue
		}
		limitSendBuffer(c)
		l.budget.Add(membudget.Heads, ConnectionBytes)
		l.events.ConnOpened()
		return &clientConn{Conn: c, listener: l, from: from}, nil
	}
}

// Close implements net.Listener. Accepted connections stay open.
func (l *limitListener) Close() error {
	err := l.Listener.Close()
	l.rejecter.close()
	return err
}

// clientConn is a client's connection. Its write timeout applies to each chunk, so a slow reader is
// tolerated but a stalled one is disconnected.
type clientConn struct {
	net.Conn

	listener *limitListener
	from     netip.Addr // client IP
	headers  headerAccount
	aborted  atomic.Bool // all further writes fail
	once     sync.Once
	idle     bool // owned by connDrainer.connState
}

type connKey struct{}

// connContext adds the connection and the client IP to ctx.
func connContext(ctx context.Context, c net.Conn) context.Context {
	if client, ok := c.(*clientConn); ok && client.from.IsValid() {
		ctx = actor.WithClient(ctx, client.from)
	}
	return context.WithValue(ctx, connKey{}, c)
}

// Write implements net.Conn.
func (c *clientConn) Write(p []byte) (int, error) {
	written := 0
	for {
		chunk := p[written:min(len(p), written+writeChunkBytes)]
		if err := c.Conn.SetWriteDeadline(time.Now().Add(c.listener.stall)); err != nil {
			return written, err
		}
		if c.aborted.Load() {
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
func (c *clientConn) SetWriteDeadline(t time.Time) error {
	if !t.IsZero() && !t.After(time.Now()) {
		c.aborted.Store(true)
	}
	return c.Conn.SetWriteDeadline(t)
}

// Read implements net.Conn.
func (c *clientConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.headers.read(c, n)
	return n, err
}

// CloseWrite half-closes the connection if possible, so that a TCP reset does not discard the last
// response.
func (c *clientConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close implements net.Conn; it frees the listener's slot once.
func (c *clientConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.headers.close()
		c.listener.budget.Add(membudget.Heads, -ConnectionBytes)
		c.listener.open.Release(c.from)
		c.listener.events.ConnClosed()
	})
	return err
}
