package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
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
	draining bool // messages that the client sent before it saw the Close frame are still forwarded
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

// reading records that the client is alive, although a large frame delays its ping.
func (s *socket) reading() { s.pulse.beat() }

// writeFailed handles a failed write. If the client has disconnected, its last messages may still
// be unread, so the reader is left to reach the end of the connection.
func (s *socket) writeFailed(err error) {
	if e, closing := s.end(); errors.Is(err, os.ErrDeadlineExceeded) || closing && !e.draining {
		s.lost("the client stopped reading")
	}
}

// supersededWait is CloseWait for a superseded connection. It is short because the connection is
// usually dead, and the messages of the new connection wait for it.
const supersededWait = 500 * time.Millisecond

// supersede closes a connection whose session was resumed on another one.
func (s *socket) supersede(code int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending != nil || s.done {
		return
	}
	s.ending = &ending{info: actor.CloseInfo{Code: code, Reason: reason}, draining: true}
	s.out.cut(encodeClose(code, reason)) // retained frames are replayed on the new connection
	if s.hangup.conn != nil {
		s.hangUpLocked(supersededWait)
	}
}

// stopDraining makes a closing socket drop further messages.
func (s *socket) stopDraining() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopDrainingLocked()
}

func (s *socket) stopDrainingLocked() {
	if s.ending != nil {
		s.ending.draining = false
		s.window.wake()
	}
}

// stalled closes a slow consumer with 1013.
func (s *socket) stalled() {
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
		if s.ending != nil && !s.ending.draining {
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
		select {
		case <-room:
		case <-s.gateway.ctx.Done():
			s.stopDraining()
			return 0, false
		}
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
		s.stopDrainingLocked()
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
	s.stopDrainingLocked()
	if s.ending == nil && !s.done {
		restart := code == websocket.CloseServiceRestart
		e := &ending{info: actor.CloseInfo{Code: code, Reason: reason}, cause: cause, back: restart, draining: restart}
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
	s.stopDrainingLocked()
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
	s.ending.info.Clean = !s.ending.draining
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

// hangUpLocked closes the connection once it has made no progress for limit. A gateway that is
// shutting down grants no extension.
func (s *socket) hangUpLocked(limit time.Duration) {
	writes, received := s.out.writes.Load(), s.window.last()
	s.hangup.begin(limit, func() bool {
		if limit == 0 || s.gateway.isClosing() {
			return false
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		progress := s.out.writes.Load() != writes || s.ending.draining && (s.pulse.busy.Load() || s.window.last() != received)
		if !progress || s.done || s.hangup.final {
			return false
		}
		writes, received = s.out.writes.Load(), s.window.last()
		s.hangup.timer.Reset(limit)
		return true
	})
	if s.ending.deaf {
		_ = s.hangup.conn.SetReadDeadline(time.Now()) // lets the reader report at once
	}
}
