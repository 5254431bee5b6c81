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

// socket is one client's WebSocket. It is pending from register until connect or abandon. An idle
// socket has one goroutine, its reader, and no timer.
//
// Once closing is set, the socket accepts no new frames. It writes the queued frames and the Close
// frame, and closes the connection after the client's Close frame or a timeout.
type socket struct {
	gateway *Gateway
	id      actor.SocketID
	object  actor.ID
	class   string
	session bool // the client has a session key
	account *membudget.Account

	member *member // set by open, before any use
	pulse  pulse
	out    sender // its lock is acquired after mu

	mu     sync.Mutex // guards the following fields
	done   bool       // the reader has exited or will never start
	ending *ending    // nil while the socket is open
	hangup hangup
	window window
}

// closeReason describes why and how a socket closes.
type ending struct {
	info     actor.CloseInfo
	cause    error
	byObject bool // the object needs no notification
	back     bool // the connection broke, or the node is stopping
	deaf     bool // do not wait for the client's Close frame
	draining bool // messages that the client sent before it saw the Close frame are still forwarded
}

// abnormalClose describes a disconnect without a Close frame.
func lostInfo(reason string) actor.CloseInfo {
	return actor.CloseInfo{Code: websocket.CloseAbnormalClosure, Reason: reason}
}

// tryLater is the close reason for a socket that uses too many resources.
func tryLater(reason string) *ending {
	return &ending{info: actor.CloseInfo{Code: websocket.CloseTryAgainLater, Reason: reason}, deaf: true}
}

// open marks a pending socket as accepted. It reports false if the socket is no longer pending.
func (s *socket) open(a *audience, frame record.Frame) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done || s.member != nil {
		return false
	}
	s.member = &member{audience: a, tags: frame.Tags, protocol: frame.Protocol}
	return true
}

// accepted reports whether FrameOpen has arrived.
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

// abandon releases a pending socket whose handshake failed.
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

// finish releases the socket when its reader exits.
func (s *socket) finish() {
	s.mu.Lock()
	s.done = true
	s.out.release()
	conn := s.hangup.finish()
	s.mu.Unlock()
	_ = conn.Close() // usually closed already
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

// reserve waits for room in the window and returns the message's sequence number. It reports false
// if the socket closes first.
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
		if code == websocket.CloseAbnormalClosure { // 1006 means no Close frame
			last = nil
		}
		s.endLocked(&ending{info: actor.CloseInfo{Code: code, Reason: reason}, byObject: true}, last)
	}
}

// closeByGateway closes the socket because of a node condition or a client error.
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

// evictionWait replaces CloseWait for an evicted socket.
const shortageWait = time.Second

// evict closes the socket when the memory budget selects it.
func (s *socket) giveWay() {
	const reason = "memory budget exceeded"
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
	s.hangup.within(shortageWait) // the writer may be blocked on the client
}

func (s *socket) isOpen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ending == nil && !s.done
}

// closeState returns the close reason, or false while the socket is open.
func (s *socket) end() (e ending, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending == nil {
		return ending{}, false
	}
	return *s.ending, true
}

// readErrorExpected reports whether a Close frame or a forced close explains a read error.
func (s *socket) explained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hangup.got || s.ending != nil && s.ending.deaf
}

// checkLiveness pings the client, or closes the socket if the client is dead or stalled.
func (s *socket) look() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hangup.conn == nil || s.ending != nil || s.pulse.busy.Load() {
		return
	}
	switch s.pulse.look() {
	case stalled:
		const reason = "message arrived too slowly"
		s.gateway.cfg.Events.SocketStalled()
		s.endLocked(tryLater(reason), encodeClose(websocket.CloseTryAgainLater, reason))
	case silent:
		s.endLocked(&ending{info: lostInfo("ping timeout"), back: true}, nil)
	case alive:
		s.out.ping()
	}
}

// peerClosed handles the client's Close frame.
func (s *socket) peerClosed(code int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending == nil {
		s.endLocked(&ending{info: actor.CloseInfo{Code: code, Reason: reason}}, encodeClose(code, ""))
	}
	s.ending.info.Clean = !s.ending.draining
	s.hangup.peerClosed()
}

// protocolError closes the socket with the given Close frame.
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

func (s *socket) closeSent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hangup.closeSent()
}

// lost handles a broken connection.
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

// closeLocked starts closing. last is the Close frame; if it is nil, the connection is closed
// immediately.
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

// armCloseTimerLocked closes the connection once it has made no progress for limit. A gateway that
// is shutting down grants no extension.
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
		_ = s.hangup.conn.SetReadDeadline(time.Now()) // wakes the reader
	}
}
