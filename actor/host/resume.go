package host

import (
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/outbox"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// When many clients resume at once, a replay waits up to replayWait for room in the outbox.
const (
	replayWait = 10 * time.Second
	replayPoll = 100 * time.Millisecond
)

// resume handles a socket request that names an existing session. The socket continues on the new
// connection with its ID, tags, attachment and subprotocol, and no code of the class runs. Retained
// frames that the client may have missed are replayed in order.
//
// It reports false if the request must start a new session instead, for example because the replay
// does not fit or the client no longer offers the subprotocol.
func (w *responseWriter) resume(r *http.Request) bool {
	if w.session == (record.Session{}) {
		return false
	}
	for waited := time.Duration(0); ; waited += replayPoll {
		if resumed, retry := w.tryResume(r); !retry || waited >= replayWait {
			return resumed
		}
		ev, err := w.act.yield(w.ctx)
		if err == nil {
			time.Sleep(replayPoll)
			err = ev.reacquire()
		}
		if err != nil {
			return true // the activation has ended and has failed the request
		}
	}
}

// tryResume is one attempt of resume. retry reports that the outbox has no room for the replay yet.
func (w *responseWriter) tryResume(r *http.Request) (resumed, retry bool) {
	act := w.act
	act.mu.Lock()
	defer act.flushAndUnlock()
	s := act.sockets.bySession[w.session]
	if s == nil || act.lifecycle.ended || act.host.gateways.Get(w.upgrade.Gateway()) == nil || !offered(r, s.protocol) {
		return false, false
	}
	old := s.conn
	missed := s.missed(act.writes.Frames.Unacknowledged(s.conn.Gateway()))
	if act.host.fault.Has(fault.NoReplay) {
		missed = nil
	}
	if s.superseded >= maxSuperseded || !act.hasRoomLocked(resumeBytes(missed)) {
		return false, false
	}
	if !act.writes.Frames.HasRoom(missed) {
		return false, true
	}
	s.supersedeLocked(w.upgrade)
	act.sendFrameLocked(
		w.ev, s.conn.Gateway(),
		record.Frame{Kind: record.FrameOpen, Socket: s.conn, Tags: s.tags, Protocol: s.protocol, Auto: act.writes.AutoReply()},
	)
	for _, f := range missed {
		act.sendFrameLocked(w.ev, s.conn.Gateway(), record.Frame{Kind: record.FrameMessage, Socket: s.conn, Message: f.Message, Data: f.Data})
	}
	s.leftLocked(old)
	w.acceptLocked(s.protocol, "resumed")
	act.host.events.Resumed(act.class.name)
	return true, false
}

// missed selects the socket's messages from unacknowledged frames, starting after its FrameOpen if
// that is present. Recent acknowledgements are not durable, so after a failover the result may
// include delivered messages.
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
	if f.Socket != (actor.SocketID{}) {
		return f.Socket == s.conn
	}
	return (f.Tag == "" || slices.Contains(s.tags, f.Tag)) && !slices.Contains(f.Except, s.conn)
}

// resumeBytes returns an upper bound on the batch size of a resume.
func resumeBytes(missed []*record.Frame) int {
	const handshake = 2*record.SessionChangeBytes + 2*(maxResumeFrame+outbox.MinRetainedBytes)
	growth := handshake
	for _, f := range missed {
		growth += len(f.Data) + record.FrameBytes(f) + outbox.MinRetainedBytes
	}
	return growth
}

// maxResumeFrame limits the new connection's FrameOpen, and the old connection's record.
const maxResumeFrame = actor.MaxTags*actor.MaxTagBytes + actor.MaxProtocolBytes + 2*actor.MaxAutoReplyBytes + actor.MaxReasonBytes + 256
