package actor

import (
	"net/http"
	"slices"

	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/outbox"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Close frame of a connection whose client has come back by another one. Who holds
// a session twice must not open it again and again in turns, so the code is one
// that asks for no new attempt (RFC 6455: the connection violates a policy).
const (
	closeResumed  = 1008
	reasonResumed = "the session goes on at another connection"
)

// resume answers a request for a socket whose client has one already, and comes
// back by another connection: the socket goes on there, with its ID, tags,
// attachment and subprotocol, and the object's code is not run. Everything that was
// kept for the old connection's gateway and this socket, and may not have arrived,
// is sent again, in order. If what is kept does not fit a batch, or the client
// does not offer the subprotocol any more, the session starts over: resume is
// false, the object is asked, and the old socket ends like one without a session.
func (w *responseWriter) resume(r *http.Request) bool {
	act := w.act
	act.mu.Lock()
	defer act.pumpAndUnlock()
	s := act.sockets.bySession[w.session]
	if s == nil || act.life.ended || act.host.gateways.get(w.upgrade.Gateway()) == nil || !offered(r, s.protocol) {
		return false
	}
	old := s.conn
	missed := s.missed(act.writes.Frames.Unacknowledged(s.conn.Gateway()))
	if act.host.fault.Has(fault.NoReplay) {
		missed = nil
	}
	if !act.roomLocked(resumeBytes(missed)) {
		return false
	}
	act.sockets.depart(old, act.writes.Current(), act.writes.Committed())
	act.writes.ChangeSocket(act.sockets.hold(s, w.session, w.upgrade, 0))
	if act.host.gateways.get(old.Gateway()) != nil {
		act.frameLocked(w.ev, old.Gateway(), record.Frame{Kind: record.FrameClose, Socket: old, Code: closeResumed, Reason: reasonResumed})
	}
	act.frameLocked(
		w.ev, s.conn.Gateway(),
		record.Frame{Kind: record.FrameOpen, Socket: s.conn, Tags: s.tags, Protocol: s.protocol, Auto: act.writes.Auto()},
	)
	for _, f := range missed {
		act.frameLocked(w.ev, s.conn.Gateway(), record.Frame{Kind: record.FrameMessage, Socket: s.conn, Message: f.Message, Data: f.Data})
	}
	s.leftLocked(old)
	w.acceptLocked(s.protocol, "resumed")
	act.host.events.Resumed(act.class.name)
	return true
}

// missed returns those of the kept frames that its gateway has not acknowledged which are
// messages for the socket: after its FrameOpen, if that is among them. What was
// acknowledged is known only to the owner that was told, as far as a part was not
// needed for other gateways: after another owner's death some of it is among them.
func (s *Socket) missed(kept []*record.Frame) (missed []*record.Frame) {
	for _, f := range kept {
		switch {
		case f.Kind == record.FrameOpen && f.Socket == s.conn:
			missed = nil
		case f.Kind == record.FrameMessage && reaches(f, s):
			missed = append(missed, f)
		}
	}
	return missed
}

// reaches reports whether a message is for that socket.
func reaches(f *record.Frame, s *Socket) bool {
	if f.Socket != (record.SocketID{}) {
		return f.Socket == s.conn
	}
	return (f.Tag == "" || slices.Contains(s.tags, f.Tag)) && !slices.Contains(f.Except, s.conn)
}

// resumeBytes returns what a batch takes at most that moves a socket to another connection.
func resumeBytes(missed []*record.Frame) int {
	const handshake = record.SessionChangeBytes + 2*(maxResumeFrame+outbox.MinKeptBytes)
	growth := handshake
	for _, f := range missed {
		growth += len(f.Data) + record.FrameBytes(f) + outbox.MinKeptBytes
	}
	return growth
}

// maxResumeFrame bounds the frames that close the old connection and open the new one.
const maxResumeFrame = MaxTags*MaxTagBytes + MaxProtocolBytes + 2*MaxAutoReplyBytes + MaxReasonBytes + 256
