package admin

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

const (
	// maxConnections bounds the operators' connections on which no request is being
	// answered, maxPerAddress those of one address.
	maxConnections = 64
	maxPerAddress  = 32
	// maxRequests bounds the requests that are being answered.
	maxRequests = 64
)

// listener bounds the operators' connections. One on which a head does not come,
// or nothing more, makes room for the next, so a client that holds them open keeps
// neither operators nor health checks outside.
type listener struct {
	net.Listener

	quiet *connlimit.Strangers
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &operatorConn{Conn: conn, quiet: l.quiet}
		if c.rest() {
			return c, nil
		}
		conn.Close() //nolint:errcheck // the server is closing
	}
}

// operatorConn is an operator's connection.
type operatorConn struct {
	net.Conn

	quiet *connlimit.Strangers

	mu     sync.Mutex          // guards the following fields
	guest  *connlimit.Stranger // nil while a request is being answered
	closed bool
}

// rest says that no request is being answered: the connection may have to go.
func (c *operatorConn) rest() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	var ok bool
	c.guest, ok = c.quiet.Admit(c.Conn)
	return ok
}

// work says that a request has come: the connection is left alone.
func (c *operatorConn) work() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.guest != nil {
		c.quiet.Release(c.guest, false)
		c.guest = nil
	}
}

// Close implements net.Conn.
func (c *operatorConn) Close() error {
	c.work()
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	return c.Conn.Close()
}

// connKey is of the connection that a request came on.
type connKey struct{}

func withConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// bounded serves at most maxRequests at a time, and lets none of their connections go.
func bounded(h http.Handler) http.Handler {
	slots := make(chan struct{}, maxRequests)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			w.Header().Set("Connection", "close")
			http.Error(w, "too many requests of operators", http.StatusServiceUnavailable)
			return
		}
		if conn, ok := r.Context().Value(connKey{}).(*operatorConn); ok {
			conn.work()
			defer conn.rest()
		}
		h.ServeHTTP(w, r)
	})
}
