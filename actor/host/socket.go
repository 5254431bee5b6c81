package host

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Socket implements actor.Socket.
type Socket struct {
	// Immutable.
	act       *activation
	id        actor.SocketID
	tags      []string
	protocol  string
	transient bool    // not stored; see SocketOptions.NoHibernate
	resumedAs *Socket // non-nil if this is a superseded connection of that socket

	// Guarded by act.mu.
	conn       actor.SocketID // the current connection; equals id until the first resume
	session    record.Session // zero if the client has no session
	attachment []byte
	number     uint64          // sequence number of the last message of conn whose handler started
	paused     <-chan struct{} // holds back new messages until closed; see Shards.Leave
	recorded   uint64          // the highest number in a batch; a later message may still have to run again
	closed     bool
	superseded int32 // earlier connections that are still draining
}

// AcceptSocket implements actor.State.
func (s *State) AcceptSocket(w http.ResponseWriter, r *http.Request, opt actor.SocketOptions) (actor.Socket, error) {
	act := s.act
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
	case !ok || rw.ev != ev || rw.upgrade == actor.SocketID{} || rw.began():
		return nil, actor.ErrNotUpgrade
	case act.sockets.len() >= act.class.Sockets:
		return nil, actor.ErrTooManySockets
	case act.host.gateways.Get(rw.upgrade.Gateway()) == nil:
		// The gateway has disconnected and failed the handshake, so it would never learn of the
		// socket.
		return nil, actor.ErrSocketClosed
	}
	socket := &Socket{
		act: act, id: rw.upgrade, conn: rw.upgrade, tags: tags, protocol: opt.Protocol, transient: opt.NoHibernate, attachment: bytes.Clone(opt.Attachment),
	}
	open := record.SocketChange{Op: record.SocketOpen, Socket: socket.id, Tags: tags, Protocol: opt.Protocol}
	attach := record.SocketChange{Op: record.SocketAttach, Socket: socket.id, Attachment: socket.attachment}
	if !act.hasRoomLocked(record.SocketChangeBytes(&open) + record.SocketChangeBytes(&attach) + 2*record.SessionChangeBytes) {
		return nil, actor.ErrBatchTooLarge
	}
	act.sockets.add(socket)
	socket.storeLocked(open)
	session := ""
	if rw.session != (record.Session{}) && !opt.NoHibernate {
		socket.beginSessionLocked(rw.session)
		session = "new"
	}
	if opt.Attachment != nil {
		socket.storeLocked(attach)
	}
	act.sendFrameLocked(
		ev, socket.id.Gateway(),
		record.Frame{Kind: record.FrameOpen, Socket: socket.id, Tags: tags, Protocol: opt.Protocol, Auto: act.writes.AutoReply()},
	)
	rw.acceptLocked(opt.Protocol, session)
	return socket, nil
}

// offered reports whether protocol is empty or was offered by the client.
func offered(r *http.Request, protocol string) bool {
	if protocol == "" {
		return true
	}
	return len(protocol) <= actor.MaxProtocolBytes && slices.Contains(offers(r), protocol)
}

func checkTags(tags []string) ([]string, error) {
	tags = slices.Clone(tags)
	slices.Sort(tags)
	tags = slices.Compact(tags)
	if len(tags) > actor.MaxTags {
		return nil, actor.ErrTags
	}
	for _, tag := range tags {
		if tag == "" || len(tag) > actor.MaxTagBytes || !utf8.ValidString(tag) {
			return nil, actor.ErrTags
		}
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
		if tag == "" || slices.Contains(socket.tags, tag) {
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
		return actor.ErrOverloaded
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
	gateways := act.sockets.gateways()
	if act.retainsFramesLocked() && !act.hasRoomLocked(writebuffer.FrameGrowth(&frame, len(gateways))) {
		return actor.ErrBatchTooLarge
	}
	for _, gateway := range gateways {
		act.sendFrameLocked(ev, gateway, frame)
	}
	act.host.events.Broadcast(act.class.name)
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
	for _, gateway := range act.sockets.gateways() {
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
		return nil, nil //nolint:nilnil // no automatic reply is an answer, not a failure
	}
	reply := *stored
	return &reply, nil
}

// ID implements actor.Socket.
func (s *Socket) ID() actor.SocketID { return s.id }

// Tags implements actor.Socket.
func (s *Socket) Tags() []string { return slices.Clone(s.tags) }

// Protocol implements actor.Socket.
func (s *Socket) Protocol() string { return s.protocol }

// Send implements actor.Socket.
func (s *Socket) Send(ctx context.Context, message actor.Message) error {
	if err := checkMessage(message); err != nil {
		return err
	}
	return s.use(ctx, func(ev *event) error {
		if s.act.host.budget.ObjectsFull() {
			return actor.ErrOverloaded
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

// use runs f with the lock held if the socket is open and ctx holds the gate.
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

// validClose follows RFC 6455 7.4: 1004, 1005, 1006 and 1015 are never sent,
// 1016 to 2999 are reserved.
func validClose(code int, reason string) bool {
	if len(reason) > actor.MaxReasonBytes || !utf8.ValidString(reason) {
		return false
	}
	switch {
	case code == 0:
		return reason == ""
	case code >= 3000 && code <= 4999:
		return true
	case code >= 1000 && code <= 1014:
		return code < 1004 || code > 1006
	}
	return false
}
