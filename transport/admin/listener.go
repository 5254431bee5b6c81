package admin

import (
	"context"
	"crypto/tls"
	"net"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// Limits on the connections that carry no authenticated request, in total and per IP address.
const (
	maxConnections = 64
	maxPerAddress  = 32
)

// evictingListener limits the connections that carry no authenticated request, whether they are idle
// or a request without a token is in flight. At a limit it closes an old connection of the busiest
// address. A client therefore cannot lock out operators and health checks by holding connections open.
type evictingListener struct {
	net.Listener

	limiter *connlimit.PreAuthLimiter
}

// Accept implements net.Listener.
func (l *evictingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &adminConn{Conn: conn, limiter: l.limiter}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.allowEviction()
	return c, nil
}

type adminConn struct {
	net.Conn

	limiter *connlimit.PreAuthLimiter
	// ctx ends when the connection is closed. net/http does not notice that while a body or a further
	// request is unread.
	ctx    context.Context
	cancel context.CancelFunc

	mu    sync.Mutex             // guards entry
	entry *connlimit.PreAuthConn // nil while an authenticated request is in flight
}

// allowEviction makes the connection evictable.
func (c *adminConn) allowEviction() {
	entry, _ := c.limiter.Admit(c) // the limiter is never closed
	c.mu.Lock()
	c.entry = entry
	c.mu.Unlock()
	if c.ctx.Err() != nil { // Close may have missed the entry
		c.preventEviction()
	}
}

// preventEviction protects the connection from eviction.
func (c *adminConn) preventEviction() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry != nil {
		c.limiter.Release(c.entry, false)
		c.entry = nil
	}
}

// Close implements net.Conn.
func (c *adminConn) Close() error {
	c.cancel()
	c.preventEviction()
	return c.Conn.Close()
}

type connContextKey struct{}

// withConn returns the context of a connection's requests.
func withConn(ctx context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	c, ok := conn.(*adminConn)
	if !ok {
		return ctx
	}
	ctx, cancel := context.WithCancel(context.WithValue(ctx, connContextKey{}, c))
	context.AfterFunc(c.ctx, cancel)
	return ctx
}

// maxRequests limits the requests in flight of each operator.
const maxRequests = 64

// requestLimiter counts authenticated requests. The zero value is ready to use.
type requestLimiter struct {
	mu       sync.Mutex     // guards inFlight
	inFlight map[string]int // by operator
}

// acquire counts a request and protects its connection from eviction, until release is called. It
// reports false if the operator is at the limit.
func (l *requestLimiter) acquire(ctx context.Context, operator string) (release func(), ok bool) {
	if !l.add(operator, 1) {
		return nil, false
	}
	conn, _ := ctx.Value(connContextKey{}).(*adminConn)
	if conn != nil {
		conn.preventEviction()
	}
	return func() {
		l.add(operator, -1)
		if conn != nil {
			conn.allowEviction()
		}
	}, true
}

func (l *requestLimiter) add(operator string, change int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlight[operator]+change > maxRequests {
		return false
	}
	if l.inFlight == nil {
		l.inFlight = make(map[string]int)
	}
	l.inFlight[operator] += change
	return true
}
