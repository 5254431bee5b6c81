package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// WebSocket close codes that the runtime uses.
const (
	closeUnsupported = 1003
	closeNoStatus    = 1005 // the Close frame had no code
	closeLost        = 1006 // there was no Close frame
	closeInternal    = 1011
	closeRestart     = 1012 // the client should reconnect
	closeTryLater    = 1013
)

// Socket implements actor.Socket.
type Socket struct {
	// Immutable.
	act       *activation
	id        actor.SocketID
	tags      []string
	protocol  string
	order     uint64  // see Order
	transient bool    // not stored; see SocketOptions.NoHibernate
	resumedAs *Socket // non-nil if this is a superseded connection of that socket

	// Guarded by act.mu.
	conn       actor.SocketID // the current connection; equals id until the first resume
	session    record.Session // zero if the client has no session
	identity   actor.Identity // only its claims can change
	attachment []byte
	number     uint64 // sequence number of the last message of conn whose handler started
	recorded   uint64 // highest sequence number stored in a batch; later messages may be redelivered
	closed     bool
	connection connectionState
	suspected  bool  // see setSuspectedLocked
	superseded int32 // earlier connections that are still draining

	subscriptions []record.Subscription
}

func (s *Socket) isUpstream() bool { return record.IsUpstream(s.id) }

// AcceptSocket implements actor.State.
func (s *State) AcceptSocket(w http.ResponseWriter, r *http.Request, opt actor.SocketOptions) (actor.Socket, error) {
	act := s.act
	opt.Protocol = strings.Clone(opt.Protocol) // usually a substring of the client's whole list
	tags, err := checkTags(opt.Tags)
	if err != nil {
		return nil, err
	}
	if len(opt.Attachment) > actor.MaxAttachmentBytes {
		return nil, actor.ErrAttachmentTooLarge
	}
	if !offered(r, opt.Protocol) {
		return nil, actor.ErrProtocol
	}
	rw, ok := w.(*responseWriter)
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev, err := act.holderLocked(r.Context())
	switch {
	case err != nil:
		return nil, err
	case !ok || rw.ev != ev || rw.began():
		return nil, actor.ErrNotUpgrade
	case rw.upgrade == actor.SocketID{}:
		rw.wantedUpgrade = true
		return nil, fmt.Errorf("%w: %s %.100s", actor.ErrNotUpgrade, r.Method, r.URL.EscapedPath())
	}
	if act.class.Sockets == actor.MaxSockets { // a lower limit is the class's own rule, such as the seats of a game
		act.reportUsage(events.LimitSockets, int64(act.sockets.visible())+1, actor.MaxSockets)
	}
	switch {
	case act.sockets.visible() >= act.class.Sockets:
		return nil, actor.ErrTooManySockets
	case act.host.gateways.Get(rw.upgrade.Gateway()) == nil:
		// The gateway has disconnected and has already failed the client's handshake. If the socket
		// were accepted now, the gateway would never learn of it.
		return nil, actor.ErrSocketClosed
	}
	socket := &Socket{
		act: act, id: rw.upgrade, conn: rw.upgrade, tags: tags, protocol: opt.Protocol,
		transient: opt.NoHibernate, attachment: bytes.Clone(opt.Attachment),
	}
	open := record.SocketChange{Op: record.SocketOpen, Socket: socket.id, Tags: tags, Protocol: opt.Protocol}
	attach := record.SocketChange{Op: record.SocketAttach, Socket: socket.id, Attachment: socket.attachment}
	identify := record.SocketChange{Op: record.SocketIdentity, Identity: ev.identity}
	growth := record.SocketChangeBytes(&open) + record.SocketChangeBytes(&attach) + record.SocketChangeBytes(&identify)
	if !act.hasRoomLocked(growth + 2*record.SessionChangeBytes) {
		return nil, actor.ErrBatchTooLarge
	}
	act.sockets.add(socket)
	socket.storeLocked(open)
	socket.setIdentityLocked(ev.identity)
	session := ""
	if rw.session != (record.Session{}) && !opt.NoHibernate {
		socket.beginSessionLocked(rw.session)
		session = "new"
	}
	if opt.Attachment != nil {
		socket.storeLocked(attach)
	}
	socket.sendOpenLocked(ev)
	rw.acceptLocked(opt.Protocol, session)
	return socket, nil
}

func offered(r *http.Request, protocol string) bool {
	if protocol == "" {
		return true
	}
	return len(protocol) <= actor.MaxProtocolBytes && slices.Contains(offers(r), protocol)
}

// checkTags returns the distinct tags, in the order in which they first appear.
func checkTags(given []string) (tags []string, err error) {
	for _, tag := range given {
		if slices.Contains(tags, tag) {
			continue
		}
		if len(tags) == actor.MaxTags || len(tag) > actor.MaxTagBytes || !utf8.ValidString(tag) {
			return nil, actor.ErrTags
		}
		tags = append(tags, strings.Clone(tag)) // a substring of the URL would keep all of it in memory
	}
	return tags, nil
}

// Sockets implements actor.State.
func (s *State) Sockets(ctx context.Context, tag string) ([]actor.Socket, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.holderLocked(ctx); err != nil {
		return nil, err
	}
	var found []actor.Socket
	for _, socket := range slices.Backward(act.sockets.list) {
		if !socket.isUpstream() && (tag == "" || slices.Contains(socket.tags, tag)) {
			found = append(found, socket)
		}
	}
	return found, nil
}

// Broadcast implements actor.State.
func (s *State) Broadcast(ctx context.Context, message actor.Message, opt actor.BroadcastOptions) error {
	if err := checkMessage(message); err != nil {
		return err
	}
	act := s.act
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		return err
	}
	if act.host.budget.ObjectsFull() {
		return errObjectsFull
	}
	frame := record.Frame{Kind: record.FrameMessage, Tag: opt.Tag, Message: message.Kind, Data: bytes.Clone(message.Data)}
	if opt.Only != nil {
		return act.multicastLocked(ev, &frame, opt)
	}
	for _, socket := range opt.Except {
		if socket, ok := socket.(*Socket); ok {
			frame.Except = append(frame.Except, socket.conn)
		}
	}
	if act.retainsFramesLocked() && !act.hasRoomLocked(writebuffer.FrameGrowth(&frame, len(act.sockets.perGateway))) {
		return actor.ErrBatchTooLarge
	}
	for gateway := range act.sockets.gateways() {
		act.sendFrameLocked(ev, gateway, frame)
	}
	act.host.events.Broadcast(act.class.Name)
	return nil
}

// SetAutoReply implements actor.State.
func (s *State) SetAutoReply(ctx context.Context, reply *actor.AutoReply) error {
	if reply != nil && (len(reply.Request) > actor.MaxAutoReplyBytes || len(reply.Reply) > actor.MaxAutoReplyBytes ||
		!utf8.ValidString(reply.Request) || !utf8.ValidString(reply.Reply)) {
		return actor.ErrAutoReply
	}
	act := s.act
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		return err
	}
	if reply != nil {
		reply = &actor.AutoReply{Request: reply.Request, Reply: reply.Reply}
	}
	act.writes.SetAutoReply(reply)
	for gateway := range act.sockets.gateways() {
		act.sendFrameLocked(ev, gateway, record.Frame{Kind: record.FrameAutoReply, Auto: reply})
	}
	return nil
}

// AutoReply implements actor.State.
func (s *State) AutoReply(ctx context.Context) (*actor.AutoReply, error) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if _, err := s.act.holderLocked(ctx); err != nil {
		return nil, err
	}
	stored := s.act.writes.AutoReply()
	if stored == nil {
		return nil, nil //nolint:nilnil // nil means that none is set
	}
	reply := *stored
	return &reply, nil
}

// ID implements actor.Socket.
func (s *Socket) ID() actor.SocketID { return s.id }

// Order returns a number that is greater for the newer sockets of an activation, even after they have closed.
func (s *Socket) Order() uint64 { return s.order }

// Tags implements actor.Socket.
func (s *Socket) Tags() []string { return slices.Clone(s.tags) }

// Protocol implements actor.Socket.
func (s *Socket) Protocol() string { return s.protocol }

// Identity implements actor.Socket.
func (s *Socket) Identity() actor.Identity {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	return s.identity
}

// setIdentityLocked stores the socket's identity if it has changed. The caller has checked that the
// batch has room.
func (s *Socket) setIdentityLocked(id actor.Identity) {
	if id != s.identity {
		s.identity = id
		s.storeLocked(record.SocketChange{Op: record.SocketIdentity, Socket: s.id, Identity: id})
	}
}

// Send implements actor.Socket.
func (s *Socket) Send(ctx context.Context, message actor.Message) error {
	if err := checkMessage(message); err != nil {
		return err
	}
	return s.use(ctx, func(ev *event) error {
		if s.act.host.budget.ObjectsFull() {
			return errObjectsFull
		}
		frame := record.Frame{Kind: record.FrameMessage, Socket: s.conn, Message: message.Kind, Data: bytes.Clone(message.Data)}
		if s.act.retainsFramesLocked() && !s.act.hasRoomLocked(writebuffer.FrameGrowth(&frame, 1)) {
			return actor.ErrBatchTooLarge
		}
		s.act.sendFrameLocked(ev, s.conn.Gateway(), frame)
		return nil
	})
}

// SendText implements actor.Socket.
func (s *Socket) SendText(ctx context.Context, text string) error {
	return s.Send(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)})
}

// Close implements actor.Socket.
func (s *Socket) Close(ctx context.Context, code int, reason string) error {
	if !validClose(code, reason) {
		return actor.ErrCloseCode
	}
	return s.use(ctx, func(ev *event) error {
		if !s.act.hasRoomLocked(record.SocketChangeBytes(&record.SocketChange{})) {
			return actor.ErrBatchTooLarge
		}
		s.removeLocked()
		s.act.host.sockets.autoReplies.forget(s.conn)
		s.act.sendFrameLocked(ev, s.conn.Gateway(), record.Frame{Kind: record.FrameClose, Socket: s.conn, Code: code, Reason: reason})
		return nil
	})
}

// Attachment implements actor.Socket.
func (s *Socket) Attachment(ctx context.Context) ([]byte, error) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if _, err := s.act.holderLocked(ctx); err != nil {
		return nil, err
	}
	return bytes.Clone(s.attachment), nil
}

// SetAttachment implements actor.Socket.
func (s *Socket) SetAttachment(ctx context.Context, attachment []byte) error {
	if len(attachment) > actor.MaxAttachmentBytes {
		return actor.ErrAttachmentTooLarge
	}
	return s.use(ctx, func(*event) error {
		change := record.SocketChange{Op: record.SocketAttach, Socket: s.id, Attachment: bytes.Clone(attachment)}
		if !s.act.hasRoomLocked(record.SocketChangeBytes(&change)) {
			return actor.ErrBatchTooLarge
		}
		s.attachment = change.Attachment
		s.storeLocked(change)
		return nil
	})
}

// use runs f under act.mu. It fails if the socket is closed or the caller does not hold the input gate.
func (s *Socket) use(ctx context.Context, f func(ev *event) error) error {
	s.act.mu.Lock()
	defer s.act.flushAndUnlock()
	ev, err := s.act.holderLocked(ctx)
	if err != nil {
		return err
	}
	if s.closed {
		return actor.ErrSocketClosed
	}
	return f(ev)
}

func checkMessage(m actor.Message) error {
	switch {
	case len(m.Data) > actor.MaxFrameBytes:
		return actor.ErrFrameTooLarge
	case m.Kind == actor.Binary:
		return nil
	case m.Kind == actor.Text && utf8.Valid(m.Data):
		return nil
	default:
		return actor.ErrNotText
	}
}

// validClose reports whether an object may close a socket with the code, which is 0 if there is none.
func validClose(code int, reason string) bool {
	if code == 0 {
		return reason == ""
	}
	return record.ValidCloseCode(code) && len(reason) <= actor.MaxReasonBytes && utf8.ValidString(reason)
}

// storeLocked adds a change of the socket to the current batch, unless the socket is transient.
func (s *Socket) storeLocked(change record.SocketChange) {
	s.recorded = max(s.recorded, change.Number)
	if !s.transient {
		s.act.writes.ChangeSocket(change)
	}
}

// removeLocked closes the socket and records the close in the current batch.
func (s *Socket) removeLocked() {
	s.hideLocked()
	s.recordCloseLocked()
}

// hideLocked removes the socket from the object's view. Until recordCloseLocked is called, the
// socket stays in storage and gateways are not told of the close.
func (s *Socket) hideLocked() {
	s.closed = true
	s.act.sockets.remove(s)
	s.act.sockets.markClosing(s.conn, unrecorded, s.act.writes.Committed())
}

// recordCloseLocked makes the current batch delete a hidden socket.
func (s *Socket) recordCloseLocked() {
	act := s.act
	act.sockets.setClosingBatch(s.conn, act.writes.Current())
	act.releaseGatewayLocked(s.conn.Gateway())
	if !s.transient {
		act.writes.CloseSocket(s.id)
	}
}

// releaseGatewayLocked releases the frames retained for a gateway if it is dead and holds no socket
// of the object. Either can happen last: a client often resumes before its gateway is found dead.
func (act *activation) releaseGatewayLocked(gateway uint64) {
	if _, holds := act.sockets.findGateway(gateway); !holds && act.host.gateways.IsDead(gateway) {
		act.writes.Frames.Acknowledge(gateway, math.MaxUint64)
	}
}

// sendFrameLocked queues a frame for a gateway at the output gate, and retains it if required.
func (act *activation) sendFrameLocked(ev *event, gateway uint64, frame record.Frame) {
	act.queueFrameLocked(ev, gateway, frame, retainAfterEffect)
}

// retention says when a frame is retained.
type retention uint8

const (
	retainAfterEffect retention = iota // see retainsFramesLocked
	retainAlways                       // nothing else would repair its loss
	retainNever                        // the gateway gets its content again after a loss
)

// queueFrameLocked is like sendFrameLocked, but lets the caller decide on retention.
func (act *activation) queueFrameLocked(ev *event, gateway uint64, frame record.Frame, when retention) {
	ev.recordKeysLocked()
	ev.recordProgressLocked(record.ProgressWritten)
	retain := when == retainAlways || when == retainAfterEffect && act.retainsFramesLocked()
	if retain && act.host.gateways.NeedsRetention(gateway, len(act.sockets.bySession) > 0) {
		// The batch may hold only what others have written. The frame must then not mark its message as handled.
		inv := ev.running()
		act.writes.RetainFrame(gateway, &frame, when == retainAlways || inv.trigger != events.Message || inv.applied || inv.completed)
	}
	act.emitFrameLocked(ev, gateway, &frame)
}

// emitFrameLocked queues a frame at the output gate. If it is retained, it has its number when it is sent.
func (act *activation) emitFrameLocked(ev *event, gateway uint64, frame *record.Frame) {
	size := int64(len(frame.Data))
	act.host.budget.Add(membudget.Objects, size)
	act.emitLocked(gatedOutput{ev: ev, sideEffect: true, send: func(err error) {
		act.host.budget.Add(membudget.Objects, -size)
		if err == nil {
			act.host.events.Frames(frame.Kind)
			if frame.Number > 0 {
				act.mu.Lock()
				act.writes.Frames.Released(frame.Number)
				act.mu.Unlock()
			}
			act.host.gateways.Deliver(gateway, act.target.ID, *frame)
		}
	}})
}

// retainsFramesLocked reports whether a frame sent now must be stored in the batch so that it can
// be resent. Frames are stored from an invocation's first effect until its handler returns, because
// the handler will not be rerun to produce them again.
func (act *activation) retainsFramesLocked() bool {
	if act.writes.Unsealed() {
		return true
	}
	inv := act.gate.holder.running()
	return !inv.completed && (inv.applied || inv.key != nil || inv.trigger == events.Close)
}

// multicastLocked sends a message to the sockets in opt.Only. Each gateway gets either one frame
// per recipient, or a single broadcast frame that lists the sockets to skip, whichever is smaller.
func (act *activation) multicastLocked(ev *event, message *record.Frame, opt actor.BroadcastOptions) error {
	chosen := make(map[actor.Socket]struct{}, len(opt.Only))
	for _, s := range opt.Only {
		if s, ok := s.(*Socket); ok && !s.closed && (opt.Tag == "" || slices.Contains(s.tags, opt.Tag)) {
			chosen[s] = struct{}{}
		}
	}
	for _, s := range opt.Except {
		delete(chosen, s)
	}
	type audience struct{ in, out []actor.SocketID }
	at := make(map[uint64]*audience)
	for _, s := range act.sockets.list {
		gateway := s.conn.Gateway()
		if at[gateway] == nil {
			at[gateway] = new(audience)
		}
		if _, in := chosen[s]; in {
			at[gateway].in = append(at[gateway].in, s.conn)
		} else {
			at[gateway].out = append(at[gateway].out, s.conn)
		}
	}
	var frames []record.Frame
	growth := 0
	add := func(frame record.Frame) {
		frames = append(frames, frame)
		growth += writebuffer.FrameGrowth(&frame, 1)
		if len(frames) > 1 {
			growth -= len(frame.Data) // a batch stores the payload once
		}
	}
	var gateways []uint64
	for gateway := range act.sockets.gateways() {
		a, frame := at[gateway], *message
		frame.Tag = ""
		if single := len(frame.Data) + record.FrameBytes(&frame); len(a.in) > 1 && len(a.out)*len(actor.SocketID{}) <= (len(a.in)-1)*single {
			frame.Except = a.out
			add(frame)
			gateways = append(gateways, gateway)
			continue
		}
		for _, conn := range a.in {
			frame.Socket = conn
			add(frame)
			gateways = append(gateways, gateway)
		}
	}
	if act.retainsFramesLocked() && !act.hasRoomLocked(growth) {
		return actor.ErrBatchTooLarge
	}
	for i, gateway := range gateways {
		act.sendFrameLocked(ev, gateway, frames[i])
	}
	act.host.events.Broadcast(act.class.Name)
	return nil
}

// closeTransientLocked queues a close frame for each transient socket behind the remaining outputs.
// If the output gate can no longer send, the returned function sends those frames directly. That
// needs no ownership proof, because no other activation knows these sockets.
func (act *activation) closeTransientLocked(cause error) (cut func()) {
	frame := record.Frame{Kind: record.FrameClose, Code: closeLost}
	if errors.Is(cause, errReloaded) {
		frame.Code, frame.Reason = closeRestart, "the object is restarting with new code"
	}
	var conns []actor.SocketID
	for _, s := range act.sockets.list {
		if s.transient {
			conns = append(conns, s.conn)
		}
	}
	all := func() {
		for _, conn := range conns {
			closes := frame
			closes.Socket = conn
			act.host.gateways.Deliver(conn.Gateway(), act.target.ID, closes)
		}
	}
	last := act.writes.Current() - 1
	if len(conns) == 0 || act.outputs.lost.covers(last) {
		return all
	}
	act.outputs.queue.push(gatedOutput{dep: last, ev: act.systemEvent(), send: func(error) { all() }})
	return func() {}
}
