package js

import (
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// pairEnd is an end of a WebSocketPair. The two ends are alike until one is accepted.
//
// The first end that an object accepts is expected to serve a client, so it is a socket, which the
// host will manage. In a Worker, or once both ends are accepted, the ends are connected in memory.
type pairEnd struct {
	web.Socket // server, or an *unmanagedSocket

	server *socket
	peer   *pairEnd
	conn   *memoryConn // nil until either end needs it
	taken  bool        // connected in memory, or returned in a Worker's response
}

// SocketPair implements web.Host.
func (h webAPIHost) SocketPair() (first, second web.Socket, err error) {
	a, b := &pairEnd{server: &socket{vm: h.vm}}, &pairEnd{server: &socket{vm: h.vm}}
	a.Socket, a.peer = a.server, b
	b.Socket, b.peer = b.server, a
	return a, b, nil
}

func errAlreadyAccepted() error { return engine.TypeError("The WebSocket has already been accepted.") }

func errPeerNotAccepted() error {
	return engine.TypeError("The response has a WebSocket whose other end was not accepted: call accept() first, or acceptWebSocket().")
}

func (e *pairEnd) used() bool { return e.taken || e.server.owner != nil }

// Accept implements web.Socket.
func (e *pairEnd) Accept(self engine.Value) error {
	t := e.server.vm.turn
	if t == nil || t.turnOwner == nil {
		return &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	if e.used() {
		return errAlreadyAccepted()
	}
	if o, ok := t.turnOwner.(*object); ok && !e.peer.used() {
		e.server.accept(o, self)
		return nil
	}
	if !e.peer.taken && e.peer.used() {
		if err := e.peer.leaveHost(); err != nil {
			return err
		}
	}
	return e.acceptInMemory(self)
}

func (e *pairEnd) acceptInMemory(self engine.Value) error {
	if e.conn == nil {
		e.conn, e.peer.conn = newMemoryConns()
	}
	local := e.server.vm.newUnmanagedSocket(e.conn, nil, "")
	local.attachment = e.server.attachment
	e.Socket, e.taken = local, true
	return local.Accept(self)
}

// leaveHost connects an end in memory that an object has accepted for a client.
func (e *pairEnd) leaveHost() error {
	s := e.server
	if err := s.requireTurn(); err != nil {
		return err
	}
	switch {
	case s.live != nil:
		return engine.TypeError("Can't accept() WebSocket that was already used in a response.")
	case s.hibernates:
		return engine.TypeError("The other end of this WebSocket was given to acceptWebSocket(), so this end must be returned in a Response.")
	case s.dropped:
		return errDiscarded()
	}
	early := s.early
	defer s.drop()
	err := e.acceptInMemory(s.value)
	for i := 0; err == nil && i < len(early); i++ {
		if out := early[i]; out.close != nil {
			err = e.Close(out.close.Code, out.close.Reason)
		} else {
			err = e.Socket.(*unmanagedSocket).use(out) //nolint:errcheck // acceptInMemory has set it
		}
	}
	return err
}
