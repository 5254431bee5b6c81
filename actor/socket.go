package actor

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Socket is a client's WebSocket as its object sees it. It is state: tags,
// attachment and the fact that it is open are stored with the object, so a
// socket stays open while the object is out of memory. A Socket value belongs
// to the activation that gave it.
type Socket struct {
	// Fixed after accept or load.
	act       *activation
	id        record.SocketID
	tags      []string
	protocol  string
	bound     bool    // see SocketOptions; nothing is stored of it
	resumedAs *Socket // non-nil if this is a superseded connection of that socket

	// Guarded by act.mu.
	conn       record.SocketID // by which the client is reached: id, until the client resumes its session by another one
	session    record.Session  // zero: the client has none
	attachment []byte
	number     uint64          // of the last message of conn that took effect
	paused     <-chan struct{} // holds back new messages until closed; see Shards.Leave
	recorded   uint64          // the highest number in a batch; a later message may still have to run again
	closed     bool
	superseded int32 // earlier connections that are still draining
}

// SocketOptions say how a socket is accepted.
type SocketOptions struct {
	Tags       []string // at most MaxTags, each at most MaxTagBytes; Sockets and Broadcast select by them
	Protocol   string   // the subprotocol chosen from those that the client offered; "" = none
	Attachment []byte   // see Socket.SetAttachment

	// NoHibernate binds the socket to the activation, for objects that keep in memory what it is about. The
	// activation stays in memory while the socket is open. When it ends all the same, as when
	// the object moves to another node, the client sees the connection break (1006), and the next
	// activation hears nothing of the socket. A client cannot resume it.
	NoHibernate bool
}

// AcceptSocket accepts the WebSocket that r asks for. The client's handshake is
// answered, and frames sent to the socket follow it, as soon as the writes that
// the event made before are durable. w may not be written to afterwards. If the
// event fails before its next outside wait, the client sees its error instead.
func (s *State) AcceptSocket(w http.ResponseWriter, r *http.Request, opt SocketOptions) (*Socket, error) {
	act := s.act
	tags, err := checkTags(opt.Tags)
	if err != nil {
		return nil, err
	}
	if len(opt.Attachment) > MaxAttachmentBytes {
		return nil, ErrAttachmentTooLarge
	}
	if !offered(r, opt.Protocol) {
		return nil, ErrProtocol
	}
	rw, ok := w.(*responseWriter)
	act.mu.Lock()
	defer act.pumpAndUnlock()
	ev, err := act.enterLocked(r.Context())
	switch {
	case err != nil:
		return nil, err
	case !ok || rw.ev != ev || rw.upgrade == record.SocketID{} || rw.began():
		return nil, ErrNotUpgrade
	case act.sockets.len() >= act.class.Sockets:
		return nil, ErrTooManySockets
	case act.host.gateways.get(rw.upgrade.Gateway()) == nil:
		// Its gateway has lost the way to this node since it asked, has told the
		// client so, and would never hear that the socket is open.
		return nil, ErrSocketClosed
	}
	socket := &Socket{
		act: act, id: rw.upgrade, conn: rw.upgrade, tags: tags, protocol: opt.Protocol, bound: opt.NoHibernate, attachment: bytes.Clone(opt.Attachment),
	}
	open := record.SocketChange{Op: record.SocketOpen, Socket: socket.id, Tags: tags, Protocol: opt.Protocol}
	attach := record.SocketChange{Op: record.SocketAttach, Socket: socket.id, Attachment: socket.attachment}
	if !act.roomLocked(record.SocketChangeBytes(&open) + record.SocketChangeBytes(&attach) + 2*record.SessionChangeBytes) {
		return nil, ErrBatchTooLarge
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
	act.frameLocked(
		ev, socket.id.Gateway(),
		record.Frame{Kind: record.FrameOpen, Socket: socket.id, Tags: tags, Protocol: opt.Protocol, Auto: act.writes.Auto()},
	)
	rw.acceptLocked(opt.Protocol, session)
	return socket, nil
}

// offered reports whether the client offered the subprotocol; none needs no offer.
func offered(r *http.Request, protocol string) bool {
	if protocol == "" {
		return true
	}
	return len(protocol) <= MaxProtocolBytes && slices.Contains(offers(r), protocol)
}

func checkTags(tags []string) ([]string, error) {
	tags = slices.Clone(tags)
	slices.Sort(tags)
	tags = slices.Compact(tags)
	if len(tags) > MaxTags {
		return nil, ErrTags
	}
	for _, tag := range tags {
		if tag == "" || len(tag) > MaxTagBytes || !utf8.ValidString(tag) {
			return nil, ErrTags
		}
	}
	return tags, nil
}

// Sockets returns the object's open sockets, newest first; with a tag only those
// that have it.
func (s *State) Sockets(ctx context.Context, tag string) ([]*Socket, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.enterLocked(ctx); err != nil {
		return nil, err
	}
	var found []*Socket
	for _, socket := range slices.Backward(act.sockets.list) {
		if tag == "" || slices.Contains(socket.tags, tag) {
			found = append(found, socket)
		}
	}
	return found, nil
}

// BroadcastOptions select who gets a broadcast.
type BroadcastOptions struct {
	Tag    string    // only sockets with this tag; "" = all
	Except []*Socket // not these
	Only   []*Socket // only these, each once; nil = all. Those that are closed are left out
}

// Broadcast sends a message to all sockets of the object that the options
// select. It costs one frame for each gateway, not one for each socket. Errors,
// and what holds when the object moves, are those of Socket.Send.
func (s *State) Broadcast(ctx context.Context, message Message, opt BroadcastOptions) error {
	if err := checkMessage(message); err != nil {
		return err
	}
	act := s.act
	act.mu.Lock()
	defer act.pumpAndUnlock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		return err
	}
	if act.host.ledger.ObjectsFull() {
		return record.ErrOverloaded
	}
	frame := record.Frame{Kind: record.FrameMessage, Tag: opt.Tag, Message: message.Kind, Data: bytes.Clone(message.Data)}
	if opt.Only != nil {
		return act.multicastLocked(ev, &frame, opt)
	}
	for _, socket := range opt.Except {
		if socket != nil {
			frame.Except = append(frame.Except, socket.conn)
		}
	}
	gateways := act.sockets.gateways()
	if act.retainsFramesLocked() && !act.roomLocked(writebuffer.FrameGrowth(&frame, len(gateways))) {
		return ErrBatchTooLarge
	}
	for _, gateway := range gateways {
		act.frameLocked(ev, gateway, frame)
	}
	act.host.events.Broadcast(act.class.name)
	return nil
}

// SetAutoReply makes the gateways answer every text message that equals
// reply.Request with reply.Reply, on all sockets of the object, without waking
// it. nil removes the automatic reply.
func (s *State) SetAutoReply(ctx context.Context, reply *record.AutoReply) error {
	if reply != nil && (len(reply.Request) > MaxAutoReplyBytes || len(reply.Reply) > MaxAutoReplyBytes ||
		!utf8.ValidString(reply.Request) || !utf8.ValidString(reply.Reply)) {
		return ErrAutoReply
	}
	act := s.act
	act.mu.Lock()
	defer act.pumpAndUnlock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		return err
	}
	if reply != nil {
		reply = &record.AutoReply{Request: reply.Request, Reply: reply.Reply}
	}
	act.writes.ChangeAuto(reply)
	for _, gateway := range act.sockets.gateways() {
		act.frameLocked(ev, gateway, record.Frame{Kind: record.FrameAutoReply, Auto: reply})
	}
	return nil
}

// AutoReply returns the object's automatic reply, or nil.
func (s *State) AutoReply(ctx context.Context) (*record.AutoReply, error) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if _, err := s.act.enterLocked(ctx); err != nil {
		return nil, err
	}
	stored := s.act.writes.Auto()
	if stored == nil {
		return nil, nil //nolint:nilnil // no automatic reply is an answer, not a failure
	}
	reply := *stored
	return &reply, nil
}

// ID returns the socket's ID: the same for as long as the socket is open, also when
// its client resumes its session by another connection.
func (s *Socket) ID() record.SocketID { return s.id }

// Tags returns the tags with which the socket was accepted, in ascending order.
func (s *Socket) Tags() []string { return slices.Clone(s.tags) }

// Protocol returns the subprotocol with which the socket was accepted, or "".
func (s *Socket) Protocol() string { return s.protocol }

// Send sends a message to the client, in the order of the object's frames, when
// the writes made before it are durable. A nil error does not say that the
// client gets it: it may be gone without the object knowing yet.
//
// If the object moves to another node, or its node dies, a message that was sent
// after a write of the same event (since its last outside wait) still arrives,
// once; others may be lost then, or come twice. So write first, then send.
func (s *Socket) Send(ctx context.Context, message Message) error {
	if err := checkMessage(message); err != nil {
		return err
	}
	return s.use(ctx, func(ev *event) error {
		if s.act.host.ledger.ObjectsFull() {
			return record.ErrOverloaded
		}
		frame := record.Frame{Kind: record.FrameMessage, Socket: s.conn, Message: message.Kind, Data: bytes.Clone(message.Data)}
		if s.act.retainsFramesLocked() && !s.act.roomLocked(writebuffer.FrameGrowth(&frame, 1)) {
			return ErrBatchTooLarge
		}
		s.act.frameLocked(ev, s.conn.Gateway(), frame)
		return nil
	})
}

// SendText sends a text message.
func (s *Socket) SendText(ctx context.Context, text string) error {
	return s.Send(ctx, Message{Kind: record.Text, Data: []byte(text)})
}

// Close closes the socket after the frames that were sent before. Code 0 sends
// no status, which the client sees as 1005. The object gets no SocketClose for
// a socket that it closed itself.
func (s *Socket) Close(ctx context.Context, code int, reason string) error {
	if !validClose(code, reason) {
		return ErrCloseCode
	}
	return s.use(ctx, func(ev *event) error {
		if !s.act.roomLocked(record.SocketChangeBytes(&record.SocketChange{})) {
			return ErrBatchTooLarge
		}
		s.removeLocked()
		s.act.frameLocked(ev, s.conn.Gateway(), record.Frame{Kind: record.FrameClose, Socket: s.conn, Code: code, Reason: reason})
		return nil
	})
}

// Attachment returns a copy of the socket's attachment, or nil.
func (s *Socket) Attachment(ctx context.Context) ([]byte, error) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if _, err := s.act.enterLocked(ctx); err != nil {
		return nil, err
	}
	return bytes.Clone(s.attachment), nil
}

// SetAttachment keeps up to MaxAttachmentBytes with the socket for as long as
// it is open, also while the object is out of memory. nil removes it.
func (s *Socket) SetAttachment(ctx context.Context, attachment []byte) error {
	if len(attachment) > MaxAttachmentBytes {
		return ErrAttachmentTooLarge
	}
	return s.use(ctx, func(*event) error {
		change := record.SocketChange{Op: record.SocketAttach, Socket: s.id, Attachment: bytes.Clone(attachment)}
		if !s.act.roomLocked(record.SocketChangeBytes(&change)) {
			return ErrBatchTooLarge
		}
		s.attachment = change.Attachment
		s.storeLocked(change)
		return nil
	})
}

// use runs f with the lock held if the socket is open and ctx holds the gate.
func (s *Socket) use(ctx context.Context, f func(ev *event) error) error {
	s.act.mu.Lock()
	defer s.act.pumpAndUnlock()
	ev, err := s.act.enterLocked(ctx)
	if err != nil {
		return err
	}
	if s.closed {
		return ErrSocketClosed
	}
	return f(ev)
}

func checkMessage(m Message) error {
	switch {
	case len(m.Data) > MaxFrameBytes:
		return ErrFrameTooLarge
	case m.Kind == record.Binary:
		return nil
	case m.Kind == record.Text && utf8.Valid(m.Data):
		return nil
	default:
		return ErrNotText
	}
}

// validClose follows RFC 6455 7.4: 1004, 1005, 1006 and 1015 are never sent,
// 1016 to 2999 are reserved.
func validClose(code int, reason string) bool {
	if len(reason) > MaxReasonBytes || !utf8.ValidString(reason) {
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
