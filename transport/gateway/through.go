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

// ticket is a client's handshake on its way through a program that answers requests in place of
// an object. The first object of which the program asks a WebSocket on the client's behalf gets it.
type ticket struct {
	gateway *Gateway

	mu     sync.Mutex // guards the following fields
	over   bool       // the program has returned, or the ticket is taken
	socket *socket    // nil: it was not taken
}

type ticketKey struct{}

// ServeThrough has a program answer a client's request for a WebSocket. If the program passes the
// request on to an object, see Redeem, and the object's answer back to the client, the socket is one
// between client and object like any other: the program is out of its way. Errors are those of Serve;
// a program that answers otherwise has refused the socket.
func (g *Gateway) ServeThrough(a *httpcall.Answer, r *http.Request, program http.Handler) error {
	if err := checkHandshake(r); err != nil {
		return err
	}
	t := &ticket{gateway: g}
	connected := false
	defer func() {
		if s := t.close(); s != nil && !connected {
			s.abandon()
		}
	}()
	program.ServeHTTP(a, r.WithContext(context.WithValue(r.Context(), ticketKey{}, t)))
	s := t.close()
	switch {
	case !a.Switched:
		return nil
	case s == nil || !s.accepted():
		return problem.ErrNotOpened
	}
	var err error
	connected, err = g.upgrade(a, r, s)
	return err
}

// Redeem returns the socket for which a request asks that a program makes of an object, if the program
// answers a client who wants one and no request before this one has got it. The request's context is that
// of the client's, or one made of it. class is the name by which the program calls the object's. Without
// a socket the object sees a request like any other, and cannot accept one.
func Redeem(r *http.Request, target record.Target, class string) (actor.SocketID, error) {
	t, ok := r.Context().Value(ticketKey{}).(*ticket)
	if !ok {
		return actor.SocketID{}, nil
	}
	session, err := actor.HasSession(r)
	if err != nil {
		return actor.SocketID{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		return actor.SocketID{}, nil
	}
	s, err := t.gateway.register(target, class, session, actor.ClientOf(r.Context()))
	if err != nil {
		return actor.SocketID{}, err
	}
	t.over, t.socket = true, s
	return s.id, nil
}

// close returns the socket that the ticket was taken for, and lets nobody take it any more.
func (t *ticket) close() *socket {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.over = true
	return t.socket
}
