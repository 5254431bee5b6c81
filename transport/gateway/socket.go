package gateway

import (
	"bytes"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// socket is one client's WebSocket. It is pending from register until connect
// or abandon; then its reader runs until the connection ends. An idle socket has
// that one goroutine and no timer.
//
// It ends in steps: ending says why, and no message or frame is taken from then
// on. What was queued, then the Close frame, still leaves. When both sides have
// sent theirs, or CloseWait is over, the connection is closed, and its reader,
// which has reported the end, is the last to go.
type socket struct {
	// Fixed after register.
	gateway *Gateway
	id      actor.SocketID
	object  actor.ID
	class   string
	session bool // the client may come back to it by another connection
	account *membudget.Account

	member *member // nil until open, which comes before everything that reads it
	pulse  pulse   // whether the client lives; has no lock
	out    sender  // has a lock of its own, which is taken after mu

	mu     sync.Mutex // guards the following fields
	done   bool       // the reader has ended, or there will be none
	ending *ending    // nil while the socket is open
	hangup hangup
	window window
}

// ending says why a socket ends.
type ending struct {
	info     actor.CloseInfo
	cause    error
	byObject bool // the object closed it and hears no more of it
	back     bool // its client may come back: the connection broke, or this node stops
	deaf     bool // the reader cannot or need not find the peer's Close frame
}

// lostInfo is what an object learns of a client that went without a Close frame.
func lostInfo(reason string) actor.CloseInfo {
	return actor.CloseInfo{Code: websocket.CloseAbnormalClosure, Reason: reason}
}

// tryLater is the end of a socket that costs too much now: its client may come back.
func tryLater(reason string) *ending {
	return &ending{info: actor.CloseInfo{Code: websocket.CloseTryAgainLater, Reason: reason}, deaf: true}
}

// open marks a pending socket as accepted by its object. It is false if the socket has ended.
func (s *socket) open(a *audience, frame record.Frame) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done || s.member != nil {
		return false
	}
	s.member = &member{audience: a, tags: frame.Tags, protocol: frame.Protocol}
	return true
}

// accepted reports whether the object's FrameOpen has come.
func (s *socket) accepted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.member != nil
}

// connect gives a pending socket its connection and starts its reader.
func (s *socket) connect(ws *websocket.Conn, conn net.Conn) {
	s.mu.Lock()
	s.hangup.conn = conn
	if s.ending != nil {
		s.hangUpLocked(s.gateway.cfg.CloseWait)
	}
	s.out.connect(conn)
	s.mu.Unlock()
	s.gateway.cfg.Events.SocketOpened(s.class)
	r := &reader{socket: s, ws: ws, conn: conn}
	go r.run() // counted in gateway.running since register
}

// abandon ends a pending socket that gets no connection.
func (s *socket) abandon() {
	s.mu.Lock()
	s.done = true
	s.out.release()
	report := s.member != nil && (s.ending == nil || !s.ending.byObject)
	s.mu.Unlock()
	if report {
		s.gateway.ended(s, &ending{info: lostInfo("the handshake could not be completed"), back: true})
	}
	s.gateway.retire(s)
}

// finish is the last act of the reader.
func (s *socket) finish() {
	s.mu.Lock()
	s.done = true
	s.out.release()
	conn := s.hangup.finish()
	s.mu.Unlock()
	_ = conn.Close() // closed before in most cases
	s.gateway.retire(s)
}

// send queues one frame. A client that is too far behind is closed with 1013: it
// gets a clear end and may come back, never a silent gap.
func (s *socket) send(f frame) {
	if s.out.send(f) {
		return
	}
	s.gateway.cfg.Events.SocketOverrun()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending == nil && !s.done {
		s.endLocked(tryLater(reasonSlow), encodeClose(websocket.CloseTryAgainLater, reasonSlow))
	}
}

// reserve waits until the window has room and returns the number of the message. It
// is false if the socket ends meanwhile.
func (s *socket) reserve(size int) (number uint64, ok bool) {
	cfg := &s.gateway.cfg
	for {
		s.mu.Lock()
		if s.ending != nil {
			s.mu.Unlock()
			return 0, false
		}
		if !s.window.full(size, cfg.WindowMessages, cfg.WindowBytes) {
			number = s.window.add(size)
			s.mu.Unlock()
			return number, true
		}
		room := s.window.wait()
		s.mu.Unlock()
		<-room
	}
}

// ack frees room in the window.
func (s *socket) ack(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return
	}
	s.account.Add(-int64(s.window.ack(number)))
	s.window.wake()
}

// closeByObject ends the socket as its object wants.
func (s *socket) closeByObject(code int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending != nil {
		s.ending.byObject = true
		return
	}
	if !s.done {
		last := encodeClose(code, reason)
		if code == websocket.CloseAbnormalClosure { // which is the end without a Close frame
			last = nil
		}
		s.endLocked(&ending{info: actor.CloseInfo{Code: code, Reason: reason}, byObject: true}, last)
	}
}

// closeByGateway ends the socket for a reason of this node or for the client's mistake.
func (s *socket) closeByGateway(code int, reason string, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending == nil && !s.done {
		e := &ending{info: actor.CloseInfo{Code: code, Reason: reason}, cause: cause, back: code == websocket.CloseServiceRestart}
		s.endLocked(e, encodeClose(code, reason))
	}
}

// shortageWait is CloseWait for a socket that has to give memory back.
const shortageWait = time.Second

// giveWay ends the socket because the node has no more memory for its clients, and
// the socket's address holds most of it. See membudget.Open.
func (s *socket) giveWay() {
	const reason = "the node is short of memory"
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return
	}
	last := encodeClose(websocket.CloseTryAgainLater, reason)
	s.out.cut(last)
	if s.ending == nil {
		s.endLocked(tryLater(reason), last)
	}
	s.hangup.within(shortageWait) // the writer may have a frame in hand that the client does not take
}

// isOpen reports whether nothing has ended the socket yet.
func (s *socket) isOpen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ending == nil && !s.done
}

// end returns why the socket ends; false while it is open.
func (s *socket) end() (e ending, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending == nil {
		return ending{}, false
	}
	return *s.ending, true
}

// explained reports whether it is known why the client says nothing more.
func (s *socket) explained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hangup.got || s.ending != nil && s.ending.deaf
}

// look pings a client, or ends its socket if that has shown no life since the last look.
func (s *socket) look() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hangup.conn == nil || s.ending != nil || s.pulse.busy.Load() {
		return
	}
	switch s.pulse.look() {
	case stalled:
		const reason = "the message takes too long to come"
		s.gateway.cfg.Events.SocketStalled()
		s.endLocked(tryLater(reason), encodeClose(websocket.CloseTryAgainLater, reason))
	case silent:
		s.endLocked(&ending{info: lostInfo("no answer to a ping"), back: true}, nil)
	case alive:
		s.out.ping()
	}
}

// peerClosed is the peer's Close frame, seen by the reader.
func (s *socket) peerClosed(code int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending == nil {
		s.endLocked(&ending{info: actor.CloseInfo{Code: code, Reason: reason}}, encodeClose(code, ""))
	}
	s.ending.info.Clean = true
	s.hangup.peerClosed()
}

// refuse is what gorilla would have written to the peer after a protocol error:
// a Close frame. See wire.
func (s *socket) refuse(frame []byte) {
	code, reason, ok := closeOf(frame)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending != nil {
		s.ending.deaf = true
		return
	}
	s.endLocked(&ending{
		info:  actor.CloseInfo{Code: code, Reason: reason},
		cause: fmt.Errorf("%w: %s", problem.ErrProtocol, reason),
		deaf:  true,
	}, bytes.Clone(frame))
}

// closeSent is our Close frame on its way.
func (s *socket) closeSent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hangup.closeSent()
}

// lost is the end of the link: nothing more can be sent, or come.
func (s *socket) lost(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.done:
	case s.ending == nil:
		s.endLocked(&ending{info: lostInfo(reason), back: true}, nil)
	default:
		s.out.stop()
		s.hangup.within(0)
	}
}

// endLocked begins the end. last is our Close frame; without one the connection
// is closed at once.
func (s *socket) endLocked(e *ending, last []byte) {
	s.ending = e
	s.window.wake()
	limit := s.gateway.cfg.CloseWait
	if last != nil {
		s.out.end(last)
	} else {
		s.out.stop()
		limit = 0
	}
	if s.hangup.conn != nil {
		s.hangUpLocked(limit)
	}
}

func (s *socket) hangUpLocked(limit time.Duration) {
	s.hangup.begin(limit)
	if s.ending.deaf {
		_ = s.hangup.conn.SetReadDeadline(time.Now()) // lets the reader report at once
	}
}
