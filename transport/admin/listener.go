package admin

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

const (
	// Limits on idle connections, in total and per IP address.
	maxConnections = 64
	maxPerAddress  = 32
	maxRequests    = 64
)

// evictingListener closes the oldest idle connection when too many are idle. A client therefore
// cannot lock out operators and health checks by holding connections open.
type evictingListener struct {
	net.Listener

	idle *connlimit.PreAuthLimiter
}

// Accept implements net.Listener.
func (l *evictingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &adminConn{Conn: conn, idle: l.idle}
		if c.markIdle() {
			return c, nil
		}
		conn.Close() //nolint:errcheck // the server is closing
	}
}

type adminConn struct {
	net.Conn

	idle *connlimit.PreAuthLimiter

	mu     sync.Mutex             // guards the following fields
	entry  *connlimit.PreAuthConn // nil while a request is in flight
	closed bool
}

// markIdle makes the connection evictable. It reports false if the connection is closed.
func (c *adminConn) markIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	var ok bool
	c.entry, ok = c.idle.Admit(c.Conn)
	return ok
}

// markActive protects the connection from eviction.
func (c *adminConn) markActive() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry != nil {
		c.idle.Release(c.entry, false)
		c.entry = nil
	}
}

// Close implements net.Conn.
func (c *adminConn) Close() error {
	c.markActive()
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	return c.Conn.Close()
}

type connContextKey struct{}

func withConn(ctx context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	return context.WithValue(ctx, connContextKey{}, conn)
}

// limitRequests serves at most maxRequests at a time, and marks their connections active.
func limitRequests(h http.Handler) http.Handler {
	slots := make(chan struct{}, maxRequests)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			w.Header().Set("Connection", "close")
			http.Error(w, "too many admin requests", http.StatusServiceUnavailable)
			return
		}
		if conn, ok := r.Context().Value(connContextKey{}).(*adminConn); ok {
			conn.markActive()
			defer conn.markIdle()
		}
		h.ServeHTTP(w, r)
	})
}
