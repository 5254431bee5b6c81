package js

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxAttachment limits the encoded size of a socket's attachment, in bytes.
const maxAttachment = actor.MaxAttachmentBytes

// Values of WebSocket.readyState.
const (
	stateOpen    = 1
	stateClosing = 2
	stateClosed  = 3
)

const headerProtocol = "Sec-Websocket-Protocol"

// noStatus is the code reported for a Close frame without a status code.
const noStatus = 1005

// socket is the server end of a client's WebSocket, created by WebSocketPair or restored after
// hibernation. It implements web.Socket.
type socket struct {
	vm         *vm
	owner      *object        // nil until accepted
	hibernates bool           // accepted by acceptWebSocket, so events go to the class's handler methods
	value      engine.Value   // the JavaScript object: the same throughout an activation
	live       actor.Socket   // nil until the upgrade completes
	upstream   upstreamSocket // set by object.proxy; a proxied socket has no JavaScript object

	opener     actor.Identity // the client whose request accepted the socket; used until the upgrade completes
	tags       []string
	early      []socketOutput // buffered until the upgrade
	earlyBytes int64
	dropped    bool // the upgrade will never complete
	attachment []byte
	closed     bool // the script has called close(), or the close event was delivered
	peerClosed bool // the event that reports the end of the connection has begun
	round      int  // see sendCoalescer.round

	subscriptions []record.Subscription // until the upgrade; replaced, never changed in place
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

// unlessClosed ignores ErrSocketClosed, because a sender cannot know that the peer has just closed.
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

// Accept implements web.Socket. It is reached only for a socket that was restored after hibernation;
// pairEnd accepts new sockets.
func (*socket) Accept(engine.Value) error { return errAlreadyAccepted() }

// accept makes o the owner of a new socket, whose JavaScript object is self.
func (s *socket) accept(o *object, self engine.Value) {
	s.owner, s.value, s.opener = o, self.Dup(), s.vm.turn.scope.identity()
	o.sockets.connecting = append(o.sockets.connecting, s)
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
	return s.output(s.vm.turn.ctx, socketOutput{message: message})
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
	return s.output(s.vm.turn.ctx, socketOutput{close: &actor.CloseInfo{Code: code, Reason: reason}})
}

// queueCloseEvent queues a close event for a socket that the object has closed itself. workerd
// delivers one when the client echoes the Close frame.
func (o *object) queueCloseEvent(ctx context.Context, live actor.Socket, code int, reason string) error {
	pending, err := o.state.Pending(ctx)
	if err != nil {
		return err
	}
	if code == 0 {
		code = noStatus
	}
	pending.Resume(func(ctx context.Context) {
		ctx = context.WithValue(ctx, closedSocketKey{}, live)
		_ = o.SocketClose(ctx, live, actor.CloseInfo{Code: code, Reason: reason, Clean: true}) // SocketClose logs its own error
	})
	return nil
}

// output sends out now if the upgrade is complete. Otherwise it buffers out until then, up to
// maxQueuedBytes.
func (s *socket) output(ctx context.Context, out socketOutput) error {
	var err error
	switch {
	case s.dropped:
	case s.live == nil:
		s.early = append(s.early, out)
		if s.earlyBytes += out.size(); s.earlyBytes > maxQueuedBytes {
			s.drop()
		}
	case out.close == nil:
		err = s.live.Send(ctx, out.message)
	default:
		if err = s.live.Close(ctx, out.close.Code, out.close.Reason); err == nil {
			s.owner.sockets.markClosing(s)
			err = s.owner.queueCloseEvent(ctx, s.live, out.close.Code, out.close.Reason)
		}
	}
	return hostError(unlessClosed(err))
}

func errDiscarded() error {
	return engine.TypeError("The WebSocket was discarded: it belongs to an earlier request, or over %d bytes were sent too early.",
		maxQueuedBytes)
}

// drop discards a socket whose upgrade will not complete.
func (s *socket) drop() {
	s.dropped, s.early, s.subscriptions = true, nil, nil
	s.owner.sockets.stopConnecting(s)
	s.vm.deferCleanup(s.value.Free)
}

// ReadyState implements web.Socket.
func (s *socket) ReadyState() int {
	switch {
	case s.dropped, s.closed && (s.owner == nil || s.peerClosed):
		return stateClosed
	case s.closed, s.peerClosed:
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

func encodeAttachment(value engine.Value) ([]byte, error) {
	data, err := value.Encode(engine.EncodeOptions{Limit: maxAttachment, Stacks: true})
	if errors.Is(err, engine.ErrTooLarge) {
		return nil, &engine.Error{Name: "Error", Message: fmt.Sprintf("A WebSocket 'attachment' cannot be larger than %d bytes.", maxAttachment)}
	}
	return data, err
}

func (v *vm) decodeAttachment(data []byte) (engine.Value, error) {
	if data == nil {
		return engine.Null(), nil
	}
	return v.js.Decode(data)
}

// Attach implements web.Socket.
func (s *socket) Attach(value engine.Value) error {
	data, err := encodeAttachment(value)
	if err != nil {
		return err
	}
	if s.live != nil && s.hibernates {
		if err := s.requireTurn(); err != nil {
			return err
		}
		if err := unlessClosed(s.live.SetAttachment(s.vm.turn.ctx, data)); err != nil {
			return hostError(err)
		}
	}
	s.attachment = data
	return nil
}

// Attachment implements web.Socket.
func (s *socket) Attachment() (engine.Value, error) { return s.vm.decodeAttachment(s.attachment) }

// socketTable has the WebSockets of an object, and keeps their JavaScript objects alive.
type socketTable struct {
	connected  map[actor.SocketID]*socket
	connecting []*socket                    // accepted, but the upgrade is not complete
	closing    map[*socket]struct{}         // no longer listed by the host, but their close event has not finished
	fetching   atomic.Int32                 // the number of running requests that could still complete an upgrade
	toObjects  map[*stubSocket]engine.Value // accepted sockets to other objects
}

func (t *socketTable) add(s *socket) {
	if t.connected == nil {
		t.connected = make(map[actor.SocketID]*socket)
	}
	t.connected[s.live.ID()] = s
}

func (t *socketTable) markClosing(s *socket) {
	if t.closing == nil {
		t.closing = make(map[*socket]struct{})
	}
	t.closing[s] = struct{}{}
}

func (t *socketTable) stopConnecting(s *socket) {
	t.connecting = slices.DeleteFunc(t.connecting, func(other *socket) bool { return other == s })
}

// dropUnconnected discards the sockets whose requests ended without an upgrade. They would
// otherwise buffer every later broadcast.
func (t *socketTable) dropUnconnected() {
	for len(t.connecting) > 0 && t.fetching.Load() == 0 {
		t.connecting[0].drop()
	}
}

// upstream returns the socket to which a client's socket is proxied, or nil.
func (t *socketTable) upstream(live actor.Socket) upstreamSocket {
	if s := t.connected[live.ID()]; s != nil {
		return s.upstream
	}
	return nil
}

func (t *socketTable) free() {
	for _, s := range t.connected {
		s.value.Free()
	}
	for _, s := range t.connecting {
		s.value.Free()
	}
	for _, value := range t.toObjects {
		value.Free()
	}
}

// sendCoalescer coalesces consecutive sends of the same message, as in a broadcast loop, into one
// frame per gateway. It is flushed before the turn's next output.
type sendCoalescer struct {
	message actor.Message
	to      []actor.Socket
	scope   *continuationScope // the scope of the code that sent the message
	round   int                // identifies the pending message; a socket with the same round is already a recipient
}

func (s *sendCoalescer) add(to *socket, message actor.Message) error {
	again := to.round == s.round // a message sent twice to one socket must arrive twice
	if len(s.to) > 0 && (again || s.scope != to.vm.turn.scope ||
		s.message.Kind != message.Kind || !bytes.Equal(s.message.Data, message.Data)) {
		if err := s.flush(to.owner); err != nil {
			return err
		}
	}
	if len(s.to) == 0 {
		s.message, s.scope = message, to.vm.turn.scope
		s.round++
	}
	s.to, to.round = append(s.to, to.live), s.round
	return nil
}

func (s *sendCoalescer) flush(o *object) error {
	if len(s.to) == 0 {
		return nil
	}
	to := s.to
	t := o.vm.turn
	defer t.enter(t.scope)
	t.enter(s.scope)
	s.to, s.scope = nil, nil
	return hostError(o.state.Broadcast(o.vm.turn.ctx, s.message, actor.BroadcastOptions{Only: to}))
}
