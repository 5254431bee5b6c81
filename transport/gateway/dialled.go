package gateway

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
)

var (
	errSocketTaken     = errors.New("the WebSocket has already been used or closed")
	errSequencedWorker = errors.New("a WebSocket of the Holdfast client library must be returned to its client; a Worker cannot accept it")
)

// dialledSocket is a pending socket that a Worker has opened to an object. The Worker decides only
// after the object's response whether the socket is for its client or for itself. In both cases it
// becomes an ordinary socket of the gateway. It implements record.PendingSocket.
type dialledSocket struct {
	socket atomic.Pointer[socket] // nil once a method has taken it
	unbind func() bool
}

// Dial registers a socket for the upgrade request r to target, and returns the ID to dispatch r
// with. class is the public class name, for metrics.
func (g *Gateway) Dial(r *http.Request, target record.Target, class string) (actor.SocketID, record.PendingSocket, error) {
	kind, err := kindOf(r)
	if err != nil {
		return actor.SocketID{}, nil, err
	}
	s, err := g.register(target, class, kind, requestmeta.ClientIP(r.Context()))
	if err != nil {
		return actor.SocketID{}, nil, err
	}
	d := new(dialledSocket)
	d.socket.Store(s)
	d.unbind = context.AfterFunc(g.ctx, func() { // Gateway.Close waits for the socket
		if s := d.socket.Swap(nil); s != nil {
			s.abandon()
		}
	})
	return s.id, d, nil
}

func (d *dialledSocket) take() *socket {
	d.unbind()
	return d.socket.Swap(nil)
}

// Abandon implements record.PendingSocket.
func (d *dialledSocket) Abandon() {
	if s := d.take(); s != nil {
		s.abandon()
	}
}

// PassOn implements record.PendingSocket.
func (d *dialledSocket) PassOn(to record.Handshake) error {
	s := d.take()
	if s == nil {
		return errSocketTaken
	}
	if t, ok := to.(*pendingUpgrade); !ok || !t.assign(s) {
		s.abandon()
		return errHandshakeTaken
	}
	return nil
}

// assign gives the handshake to s, unless it is already closed.
func (t *pendingUpgrade) assign(s *socket) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.closed, t.socket = true, s
	return true
}

// Connect implements record.PendingSocket.
func (d *dialledSocket) Connect() (net.Conn, error) {
	s := d.take()
	var err error
	switch {
	case s == nil:
		return nil, errSocketTaken
	case s.sequenced():
		err = errSequencedWorker
	case !s.accepted():
		err = s.notOpened()
	}
	if err != nil {
		s.abandon()
		return nil, err
	}
	client, server := net.Pipe()
	s.gateway.running.Go(func() { // safe, because s keeps the counter above zero
		if !s.gateway.upgradePipe(server, s) {
			_ = server.Close() // never fails
			s.abandon()
		}
	})
	return client, nil
}

// upgradePipe performs the server's side of a handshake on conn, and reports whether it succeeded.
func (g *Gateway) upgradePipe(conn net.Conn, s *socket) bool {
	w := &pipeResponse{conn: conn, buffer: bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))}
	r, err := http.ReadRequest(w.buffer.Reader)
	if err != nil {
		return false
	}
	connected, _ := g.upgrade(&httpio.StatusWriter{ResponseWriter: w}, r, s) // the other end sees the failure
	return connected
}

// pipeResponse is an http.ResponseWriter that can only be hijacked.
type pipeResponse struct {
	conn   net.Conn
	buffer *bufio.ReadWriter
}

// Header implements http.ResponseWriter.
func (*pipeResponse) Header() http.Header { return http.Header{} }

// WriteHeader implements http.ResponseWriter.
func (*pipeResponse) WriteHeader(int) {}

// Write implements http.ResponseWriter.
func (*pipeResponse) Write([]byte) (int, error) { return 0, http.ErrHijacked }

// Hijack implements http.Hijacker.
func (p *pipeResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) { return p.conn, p.buffer, nil }
