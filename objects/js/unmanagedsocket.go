package js

import (
	"cmp"
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

// unmanagedSocket is a WebSocket that the host does not manage: a connection to another server, a
// Worker's connection to an object, or an end of a WebSocketPair that is used within the node. It
// closes when its owner ends. It implements web.Socket, and is used only in turns.
type unmanagedSocket struct {
	vm       *vm
	owner    turnOwner
	protocol string
	conn     record.SocketConn    // nil while pending is set
	pending  record.PendingSocket // a Worker's socket to an object, until the Worker accepts it

	ctx    context.Context // ends when the socket has closed, or with its owner
	stop   context.CancelFunc
	unbind func() bool // keeps the socket open after ctx

	taken      bool       // accepted, or returned in a response
	queue      *sendQueue // nil until the socket is listened to
	state      int
	attachment []byte
}

// newUnmanagedSocket returns a socket of the running object or Worker request. Either conn or pending
// must be nil.
func (v *vm) newUnmanagedSocket(conn record.SocketConn, pending record.PendingSocket, protocol string) *unmanagedSocket {
	s := &unmanagedSocket{vm: v, owner: v.turn.turnOwner, protocol: protocol, conn: conn, pending: pending, state: stateOpen}
	s.ctx, s.stop = context.WithCancel(s.owner.lifetime())
	s.unbind = closeWhenDone(s.ctx, conn, pending)
	return s
}

// closeWhenDone drops conn, or pending if conn is nil, when ctx is done. The result cancels that.
func closeWhenDone(ctx context.Context, conn record.SocketConn, pending record.PendingSocket) (unbind func() bool) {
	if conn == nil {
		return context.AfterFunc(ctx, pending.Abandon)
	}
	return context.AfterFunc(ctx, func() { conn.Close(closeLost, lostReason) })
}

// Upgraded implements web.Host.
func (h webAPIHost) Upgraded(response *http.Response) (web.Socket, error) {
	body, ok := response.Body.(outbound.WebSocket)
	if !ok {
		return nil, engine.TypeError("fetch failed: the server switched to a protocol other than WebSocket.")
	}
	conn := h.vm.script.runtime.newClientConn(body.Conn)
	return h.vm.newUnmanagedSocket(conn, nil, response.Header.Get(headerProtocol)), nil
}

func (s *unmanagedSocket) requireTurn() error {
	t := s.vm.turn
	if t == nil || t.turnOwner != s.owner {
		return &engine.Error{Name: "Error", Message: foreignIOMessage}
	}
	return t.scope.checkTransaction()
}

// take marks the socket as used. It fails if that has happened before.
func (s *unmanagedSocket) take() error {
	if s.taken {
		return errAlreadyAccepted()
	}
	err := s.requireTurn()
	s.taken = err == nil
	return err
}

// Finalize implements engine.Finalizer. A socket that was neither accepted nor returned would otherwise
// stay open for as long as its object is in memory.
func (s *unmanagedSocket) Finalize() {
	if !s.taken {
		s.stop()
	}
}

// listen calls receive in a turn for every message, and once more when the socket has closed. If the
// owner ends first, it calls release instead, which may only free values.
func (s *unmanagedSocket) listen(receive func(context.Context, actor.Message, error), release func()) error {
	if err := s.take(); err != nil {
		return err
	}
	script := s.vm.script
	if s.conn == nil {
		conn, err := script.runtime.connectPending(s.pending)
		if err != nil {
			s.state = stateClosed
			return err
		}
		s.conn = conn
	}
	s.unbind() // the queue closes the connection
	s.queue = &sendQueue{node: &script.runtime.queuedSocketBytes, wake: make(chan struct{}, 1)}
	script.background.Go(func() { s.queue.run(s.ctx, s.conn) })
	return s.receiveNext(receive, release)
}

// receiveNext waits for one message, so a script that falls behind slows down the peer. The wait
// counts like an interval, which keeps an object in memory but delays neither a deployment nor a move.
func (s *unmanagedSocket) receiveNext(receive func(context.Context, actor.Message, error), release func()) error {
	work, err := webAPIHost{s.vm}.BeginTimer(web.TimerOptions{Repeats: true})
	if err != nil {
		s.finish()
		return err
	}
	s.vm.script.background.Go(func() {
		message, end := s.conn.Receive()
		work.Resume(func(ended error) {
			if ended != nil {
				release()
				return
			}
			s.owner.currentUsage().reset("webSocketMessage")
			if end != nil {
				s.finish()
			} else if err := s.receiveNext(receive, release); err != nil {
				end = &actor.SocketClosedError{Code: closeLost, Reason: err.Error()}
			}
			receive(s.vm.turn.ctx, message, end)
		})
	})
	return nil
}

func (s *unmanagedSocket) finish() {
	s.state = stateClosed
	s.stop()
}

// Accept implements web.Socket.
func (s *unmanagedSocket) Accept(self engine.Value) error {
	value := self.Dup()
	err := s.listen(func(_ context.Context, message actor.Message, end error) {
		// The prelude logs the exceptions of listeners. Any other error ends the turn.
		if code, reason, closed := actor.IsSocketClosed(end); closed {
			_ = s.vm.web.DispatchClose(value, code, reason, code != closeLost)
			value.Free()
		} else {
			_ = s.vm.dispatchMessage(value, message)
		}
	}, value.Free)
	if err != nil {
		value.Free()
	}
	return err
}

// reserve makes room for out in the queue, and returns the function that the output gate must call.
func (s *unmanagedSocket) reserve(out socketOutput) (release func(error), err error) {
	select {
	case <-s.ctx.Done(): // the queue is only writing its earlier outputs
		return func(error) {}, nil
	default:
	}
	if err := s.queue.reserve(out); err != nil {
		return nil, err
	}
	return func(err error) {
		if err == nil {
			s.queue.push(out)
			return
		}
		if s.queue.cancel(out); out.close != nil { // the script can no longer use the socket
			s.stop()
		}
	}, nil
}

// use sends out for JavaScript. The output of an object is treated like an outgoing call: it counts as
// an effect, and waits for the open transactions and then at the output gate.
func (s *unmanagedSocket) use(out socketOutput) error {
	if s.queue == nil {
		return errNotAccepted()
	}
	if err := s.requireTurn(); err != nil {
		return err
	}
	release, err := s.reserve(out)
	if err != nil {
		return err
	}
	o, gated := s.owner.(*object)
	if !gated {
		release(nil)
		return nil
	}
	if err = o.sends.flush(o); err == nil {
		err = o.holdInTransaction(heldOutput{start: func() error { return o.state.Storage().AfterCommit(o.vm.turn.ctx, release) }, fail: release})
	}
	if err != nil {
		release(err)
	}
	return hostError(err)
}

// Send implements web.Socket.
func (s *unmanagedSocket) Send(text string, data []byte, binary bool) error {
	if s.state != stateOpen {
		return errSendAfterClose()
	}
	message := messageOf(text, data, binary)
	if len(message.Data) > actor.MaxFrameBytes {
		return actor.ErrFrameTooLarge
	}
	return s.use(socketOutput{message: message})
}

// Close implements web.Socket.
func (s *unmanagedSocket) Close(code int, reason string) error {
	if s.state != stateOpen {
		return nil
	}
	err := s.use(socketOutput{close: &actor.CloseInfo{Code: cmp.Or(code, noStatus), Reason: reason}})
	if err == nil {
		s.state = stateClosing
	}
	return err
}

// Attach implements web.Socket.
func (s *unmanagedSocket) Attach(value engine.Value) error {
	data, err := encodeAttachment(value)
	if err == nil {
		s.attachment = data
	}
	return err
}

// Attachment implements web.Socket.
func (s *unmanagedSocket) Attachment() (engine.Value, error) {
	return s.vm.decodeAttachment(s.attachment)
}

// ReadyState implements web.Socket.
func (s *unmanagedSocket) ReadyState() int { return s.state }

// Protocol implements web.Socket.
func (s *unmanagedSocket) Protocol() string { return s.protocol }

// unmanagedUpstream is an unmanagedSocket to which an object proxies a client's socket.
type unmanagedUpstream struct {
	socket *unmanagedSocket
	object *object
}

func (u unmanagedUpstream) output(ctx context.Context, out socketOutput) error {
	release, err := u.socket.reserve(out)
	if err == nil {
		if err = u.object.state.Storage().AfterCommit(ctx, release); err != nil {
			release(err)
		}
	}
	if err != nil { // the message was dropped, so the peer must not see later ones
		u.socket.stop()
	}
	return err
}

// Forward implements upstreamSocket. It does not wait, because another server sends no acknowledgements
// and the send queue has its own limit.
func (u unmanagedUpstream) Forward(ctx context.Context, m actor.Message) error {
	return u.output(ctx, socketOutput{message: m})
}

// Close implements upstreamSocket.
func (u unmanagedUpstream) Close(ctx context.Context, code int, reason string) error {
	return u.output(ctx, socketOutput{close: &actor.CloseInfo{Code: cmp.Or(code, noStatus), Reason: reason}})
}
