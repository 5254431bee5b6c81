package gateway

import (
	"context"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/httpcall"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// pendingUpgrade is a WebSocket handshake that a middleware may pass on to one object.
type pendingUpgrade struct {
	gateway *Gateway

	mu     sync.Mutex // guards the following fields
	closed bool       // claimed, or the middleware has returned
	socket *socket    // nil unless claimed
}

type pendingUpgradeKey struct{}

// ServeMiddleware is like Serve, but lets a middleware choose the object; see [ClaimUpgrade]. If
// the middleware relays the object's 101, the client is connected directly to the object. Any other
// response declines the WebSocket.
func (g *Gateway) ServeMiddleware(a *httpcall.Response, r *http.Request, middleware http.Handler) error {
	if err := checkHandshake(r); err != nil {
		return err
	}
	t := &pendingUpgrade{gateway: g}
	connected := false
	defer func() {
		if s := t.close(); s != nil && !connected {
			s.abandon()
		}
	}()
	middleware.ServeHTTP(a, r.WithContext(context.WithValue(r.Context(), pendingUpgradeKey{}, t)))
	s := t.close()
	switch {
	case !a.Upgraded:
		return nil
	case s == nil || !s.accepted():
		return problem.ErrNotOpened
	}
	var err error
	connected, err = g.upgrade(a, r, s)
	return err
}

// ClaimUpgrade assigns a client's handshake to target and returns the socket ID. r's context must
// derive from the request passed to the middleware. The ID is zero if that request was not a
// handshake or has been claimed already. class is the public class name, for metrics.
func ClaimUpgrade(r *http.Request, target record.Target, class string) (actor.SocketID, error) {
	t, ok := r.Context().Value(pendingUpgradeKey{}).(*pendingUpgrade)
	if !ok {
		return actor.SocketID{}, nil
	}
	session, err := actor.HasSession(r)
	if err != nil {
		return actor.SocketID{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return actor.SocketID{}, nil
	}
	s, err := t.gateway.register(target, class, session, actor.ClientOf(r.Context()))
	if err != nil {
		return actor.SocketID{}, err
	}
	t.closed, t.socket = true, s
	return s.id, nil
}

// close prevents further claims and returns the claimed socket, if any.
func (t *pendingUpgrade) close() *socket {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	return t.socket
}
