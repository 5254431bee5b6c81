package js

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// maxAttachment limits the encoded size of a socket's attachment, in bytes.
const maxAttachment = actor.MaxAttachmentBytes

// Values of WebSocket.readyState.
const (
	stateOpen    = 1
	stateClosing = 2
	stateClosed  = 3
)

// Messages sent before the upgrade completes are buffered, up to a limit.
const (
	maxEarlyBytes = 2 * actor.MaxFrameBytes
	earlyOverhead = 100 // bytes of memory for each message
)

const headerProtocol = "Sec-Websocket-Protocol"

// noStatus is the code of a Close frame that has none.
const noStatus = 1005

// socket is the server end of a client's WebSocket, created by WebSocketPair or restored after
// hibernation. It implements web.Socket.
type socket struct {
	vm         *vm
	owner      *object             // nil until accepted
	hibernates bool                // accepted by acceptWebSocket: handlers of the class get its events
	value      engine.Value        // the JavaScript object: the same throughout an activation
	live       *actor.Socket       // nil until the upgrade completes
	upstream   *actor.ClientSocket // see outboundSocket.proxy; such a socket has no JavaScript object

	tags       []string
	early      []func(ctx context.Context) error // operations buffered until the upgrade
	earlyBytes int
	dropped    bool // the upgrade will never complete
	attachment []byte
	closed     bool // by the object itself
	round      int  // see sendBuffer.round
}

// SocketPair implements web.Host.
func (h webHost) SocketPair() (client, server web.Socket, err error) {
	s := &socket{vm: h.vm}
	return &clientEnd{s}, s, nil
}

// requireTurn returns an exception unless the current turn belongs to the socket's owner.
func (s *socket) requireTurn() error {
	if s.owner == nil {
		return errNotAccepted()
	}
	return s.owner.requireTurn()
}

func errNotAccepted() error {
	return engine.TypeError("You must call accept() on this WebSocket before sending messages.")
}

func errSendAfterClose() error { return engine.TypeError("Can't call WebSocket send() after close().") }

// unlessClosed ignores the error for a closed peer, which a sender cannot foresee.
func unlessClosed(err error) error {
	if errors.Is(err, actor.ErrSocketClosed) {
		return nil
	}
	return err
}

func messageOf(text string, data []byte, binary bool) actor.Message {
	if binary {
		return actor.Message{Kind: actor.Binary, Data: data}
	}
	return actor.Message{Kind: actor.Text, Data: []byte(text)}
}

// Accept implements web.Socket.
func (s *socket) Accept(self engine.Value) error {
	if s.owner != nil {
		return engine.TypeError("The WebSocket was accepted already.")
	}
	if s.vm.turn == nil || s.vm.turn.tenant == nil {
		return &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	o, ok := s.vm.turn.tenant.(*object)
	if !ok {
		return &engine.Error{
			Name:    "Error",
			Message: "A Worker cannot accept a WebSocket itself in this version of Holdfast: pass the request on to an object.",
		}
	}
	s.owner, s.value = o, self.Dup()
	o.sockets.connecting = append(o.sockets.connecting, s)
	return nil
}

// Send implements web.Socket. Sending to a client that has left is not an error.
func (s *socket) Send(text string, data []byte, binary bool) error {
	if err := s.requireTurn(); err != nil {
		return err
	}
	if s.closed {
		return errSendAfterClose()
	}
	message := messageOf(text, data, binary)
	if len(message.Data) > actor.MaxFrameBytes {
		return hostError(actor.ErrFrameTooLarge)
	}
	if s.live != nil {
		return s.owner.sends.add(s, message)
	}
	if s.earlyBytes += len(message.Data) + earlyOverhead; s.earlyBytes > maxEarlyBytes && !s.dropped {
		s.drop()
	}
	return s.do(s.vm.turn.ctx, func(ctx context.Context) error { return s.live.Send(ctx, message) })
}

// Close implements web.Socket.
func (s *socket) Close(code int, reason string) error {
	if s.closed {
		return nil
	}
	if err := s.requireTurn(); err != nil {
		return err
	}
	s.closed = true
	if err := s.owner.sends.flush(s.owner); err != nil {
		return err
	}
	return s.do(s.vm.turn.ctx, func(ctx context.Context) error {
		if err := s.live.Close(ctx, code, reason); err != nil {
			return err
		}
		return s.owner.queueCloseEvent(ctx, s.live, code, reason)
	})
}

// queueCloseEvent queues a close event for a socket that the object has closed itself. workerd
// delivers one when the client echoes the Close frame.
func (o *object) queueCloseEvent(ctx context.Context, live *actor.Socket, code int, reason string) error {
	pending, err := o.state.Pending(ctx)
	if err != nil {
		return err
	}
	if code == 0 {
		code = noStatus
	}
	pending.Resume(func(ctx context.Context) {
		_ = o.SocketClose(ctx, live, actor.CloseInfo{Code: code, Reason: reason, Clean: true}) // it has reported its error
	})
	return nil
}

// do uses the socket now, or as soon as its client is connected.
func (s *socket) do(ctx context.Context, f func(ctx context.Context) error) error {
	if s.dropped {
		return nil
	}
	if s.live == nil {
		s.early = append(s.early, f)
		return nil
	}
	return hostError(unlessClosed(f(ctx)))
}

// drop discards a socket whose upgrade will not complete.
func (s *socket) drop() {
	s.dropped, s.early = true, nil
	s.owner.sockets.stopConnecting(s)
	s.vm.deferCleanup(s.value.Free)
}

// ReadyState implements web.Socket.
func (s *socket) ReadyState() int {
	switch {
	case s.dropped, s.closed && s.owner == nil:
		return stateClosed
	case s.closed:
		return stateClosing
	}
	return stateOpen
}

// Protocol implements web.Socket.
func (s *socket) Protocol() string {
	if s.live == nil {
		return ""
	}
	return s.live.Protocol()
}

// Attach implements web.Socket.
func (s *socket) Attach(value engine.Value) error {
	data, err := value.Encode(engine.Encoding{Limit: maxAttachment, Stacks: true})
	if errors.Is(err, engine.ErrTooLarge) {
		return &engine.Error{Name: "Error", Message: fmt.Sprintf("A WebSocket 'attachment' cannot be larger than %d bytes.", maxAttachment)}
	}
	if err != nil {
		return err
	}
	if s.live != nil && s.hibernates {
		if err := s.requireTurn(); err != nil {
			return err
		}
		if err := s.do(s.vm.turn.ctx, func(ctx context.Context) error { return s.live.SetAttachment(ctx, data) }); err != nil {
			return err
		}
	}
	s.attachment = data
	return nil
}

// Attachment implements web.Socket.
func (s *socket) Attachment() (engine.Value, error) {
	if s.attachment == nil {
		return engine.Null(), nil
	}
	return s.vm.js.Decode(s.attachment)
}

// clientEnd is the end of a WebSocketPair that goes into a response. server is nil in a Worker that
// passes on an object's response.
type clientEnd struct{ server *socket }

// errClientEnd is thrown when a program uses the client end itself.
func errClientEnd() error {
	return &engine.Error{
		Name:    "Error",
		Message: "This end of the WebSocketPair belongs to the client: pass it to a Response. Using both ends is not supported.",
	}
}

// Accept implements web.Socket.
func (*clientEnd) Accept(engine.Value) error { return errClientEnd() }

// Send implements web.Socket.
func (*clientEnd) Send(string, []byte, bool) error { return errClientEnd() }

// Close implements web.Socket.
func (*clientEnd) Close(int, string) error { return errClientEnd() }

// Attach implements web.Socket.
func (*clientEnd) Attach(engine.Value) error { return errClientEnd() }

// Attachment implements web.Socket.
func (*clientEnd) Attachment() (engine.Value, error) { return engine.Null(), nil }

// ReadyState implements web.Socket.
func (*clientEnd) ReadyState() int { return stateOpen }

// Protocol implements web.Socket.
func (*clientEnd) Protocol() string { return "" }
