package gateway

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/channels"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/envelope"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// socket is one client's WebSocket. It is pending from register until connect or abandon. An idle
// socket has at most one goroutine, its reader, and no timer except for the expiry of its token.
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

	dispatcher socketDispatcher // the gateway's, unless a Worker serves the socket; set before the socket is accepted

	locate   Locator         // set before the reader starts; nil unless the client may learn node names
	member   broadcastMember // set by open when the object accepts the socket
	liveness clientLiveness
	in       socketReader
	out      frameSender // its lock is acquired after mu

	mu      sync.Mutex   // guards the following fields
	done    bool         // the reader has exited or will never start
	closing *closeReason // nil while the socket is open
	closer  closeHandshake
	window  unackedWindow
	grant   Grant       // nil if authentication is disabled; set by connect, before the reader starts
	expiry  *time.Timer // calls checkGrant; nil unless the grant expires

	channels *channels.Client // nil until the socket has a subscription
}

// closeReason describes why and how a socket closes.
type closeReason struct {
	info       actor.CloseInfo
	cause      error
	byObject   bool // the object closed the socket, so it gets no close event
	resumable  bool // a session may resume, because the connection broke or the node is stopping
	superseded bool // the session has resumed on another connection
	forced     bool // do not wait for the client's Close frame
	draining   bool // messages that the client sent before it saw the Close frame are still forwarded
	denied     bool // the grant has ended, which limits the time for draining
}

// abnormalClose describes a disconnect without a Close frame.
func abnormalClose(reason string) actor.CloseInfo {
	return actor.CloseInfo{Code: websocket.CloseAbnormalClosure, Reason: reason}
}

// tryLater is the close reason for a socket that uses too many resources.
func tryLater(reason string) *closeReason {
	return &closeReason{info: actor.CloseInfo{Code: websocket.CloseTryAgainLater, Reason: reason}, forced: true}
}

// open marks a pending socket as accepted. It reports false if the socket is no longer pending.
func (s *socket) open(a *broadcastGroup, frame record.Frame) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done || s.member.group != nil {
		return false
	}
	s.member = broadcastMember{group: a, tags: frame.Tags, protocol: frame.Protocol, opened: frame.Number, session: frame.Session}
	s.member.subscribed, s.member.movable = len(frame.Data) > 0, frame.Window >= minMoveWindow
	return true
}

// accepted reports whether FrameOpen has arrived.
func (s *socket) accepted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.member.group != nil
}

// notOpened returns the error for a 101 response without FrameOpen. If the socket was closed first,
// for example because its session was resumed elsewhere, the class is not at fault.
func (s *socket) notOpened() error {
	if _, closed := s.closeState(); closed {
		return fmt.Errorf("%w: the socket was closed during its handshake", actor.ErrOutcomeUnknown)
	}
	return problem.ErrNotOpened
}

// connect gives a pending socket its connection and starts its reader. early holds the bytes that
// have already been read from the connection.
func (s *socket) connect(conn net.Conn, early []byte, grant Grant, slot *connlimit.SocketSlot) {
	s.mu.Lock()
	s.closer.conn, s.grant = conn, grant
	if s.closing != nil {
		s.armCloseTimerLocked(s.gateway.cfg.CloseWait)
	}
	s.checkGrantLocked() // it may have ended during the handshake
	raw := s.out.connect(conn)
	s.mu.Unlock()
	s.gateway.cfg.Events.SocketOpened(s.class)
	s.in.start(conn, raw, early, slot)
}

// abandon releases a pending socket whose handshake failed.
func (s *socket) abandon() {
	s.mu.Lock()
	s.done = true
	s.out.release()
	report := s.member.group != nil && (s.closing == nil || !s.closing.byObject)
	s.mu.Unlock()
	if report {
		s.gateway.reportClose(s, &closeReason{info: abnormalClose("the handshake could not be completed"), resumable: true})
	}
	s.gateway.unregister(s)
}

// finish releases the socket when its reader exits.
func (s *socket) finish() {
	s.mu.Lock()
	s.done = true
	s.out.release()
	if s.expiry != nil {
		s.expiry.Stop()
	}
	conn := s.closer.finish()
	s.mu.Unlock()
	_ = conn.Close() // usually closed already
	s.gateway.unregister(s)
}

// reading marks the client as alive while it reads a large frame, which can delay a ping.
func (s *socket) reading() { s.liveness.touch() }

// writeFailed handles a failed write. If the client has disconnected, the reader keeps running,
// because the client's last messages may still be in the receive buffer.
func (s *socket) writeFailed(err error) {
	if e, closing := s.closeState(); errors.Is(err, os.ErrDeadlineExceeded) || closing && !e.draining {
		s.lost("the client stopped reading")
	}
}

// supersededWait is used instead of CloseWait once a session has resumed on a new connection. It is
// short because the old connection is usually dead, and new messages wait until it has closed.
const supersededWait = 500 * time.Millisecond

// supersede closes a connection whose session was resumed on another one.
func (s *socket) supersede(code int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing != nil && s.closing.denied {
		s.closing.superseded = true
	}
	if s.closing != nil || s.done {
		return
	}
	if s.sequenced() {
		// Only a delayed attempt of the client itself can have resumed the session, so it must reconnect.
		code = websocket.CloseServiceRestart
	}
	s.closing = &closeReason{info: actor.CloseInfo{Code: code, Reason: reason}, superseded: true, draining: true}
	s.out.abort(encodeClose(code, reason)) // retained frames are replayed on the new connection
	if s.closer.conn != nil {
		s.armCloseTimerLocked(supersededWait)
	}
}

// stopDraining makes a closing socket drop further messages.
func (s *socket) stopDraining() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopDrainingLocked()
}

// reportGapLocked is called when messages may have been dropped. If the session has resumed on
// another connection, it changes the reported close code to 1013. That code makes the owner end the
// session, so that the client notices the loss.
func (s *socket) reportGapLocked() {
	if s.closing != nil && s.closing.superseded {
		s.closing.info.Code = websocket.CloseTryAgainLater
	}
}

func (s *socket) stopDrainingLocked() {
	if s.closing != nil {
		s.closing.draining = false
		s.window.wake()
	}
}

func (s *socket) stalled() {
	s.gateway.cfg.Events.SlowConsumer()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing == nil && !s.done {
		s.closeLocked(tryLater(reasonSlow), encodeClose(websocket.CloseTryAgainLater, reasonSlow))
	}
}

// reserve waits for room in the window and adds a message. It reports false if the socket closes first.
func (s *socket) reserve(number uint64, size int) bool {
	cfg := &s.gateway.cfg
	for {
		s.mu.Lock()
		if s.closing != nil && !s.closing.draining {
			s.reportGapLocked()
			s.mu.Unlock()
			return false
		}
		if !s.window.full(size, cfg.WindowMessages, cfg.WindowBytes) {
			s.window.add(number, size)
			s.mu.Unlock()
			return true
		}
		room := s.window.wait()
		s.mu.Unlock()
		select {
		case <-room:
		case <-s.gateway.ctx.Done():
			s.stopDraining()
			return false
		}
	}
}

func (s *socket) ack(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return
	}
	freed, through := s.window.ack(number)
	s.account.Add(-int64(freed))
	s.window.wake()
	if through > 0 && s.sequenced() {
		s.out.acknowledge(through)
	}
}

// skip acknowledges a sequenced client's message that the gateway has answered itself.
func (s *socket) skip(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.window.skip(number) {
		s.out.acknowledge(number)
	}
}

func (s *socket) closeByObject(code int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing != nil {
		s.closing.byObject = true
		s.stopDrainingLocked()
		return
	}
	if !s.done {
		last := encodeClose(code, reason)
		if code == websocket.CloseAbnormalClosure { // 1006 means no Close frame
			last = nil
		}
		s.closeLocked(&closeReason{info: actor.CloseInfo{Code: code, Reason: reason}, byObject: true}, last)
	}
}

// closeByGateway closes the socket because of a shutdown, an invalid message or a failed delivery.
func (s *socket) closeByGateway(code int, reason string, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopDrainingLocked()
	restart := code == websocket.CloseServiceRestart
	if !restart {
		s.reportGapLocked()
	}
	if s.closing == nil && !s.done {
		e := &closeReason{info: actor.CloseInfo{Code: code, Reason: reason}, cause: cause, resumable: restart, draining: restart}
		s.closeLocked(e, encodeClose(code, reason))
	}
}

// evictionWait is used instead of CloseWait for a socket that is closed to free memory.
const evictionWait = time.Second

// evict closes the socket to free memory when the memory budget is exhausted.
func (s *socket) evict() {
	const reason = "memory budget exceeded"
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return
	}
	last := encodeClose(websocket.CloseTryAgainLater, reason)
	s.out.abort(last)
	s.stopDrainingLocked()
	s.reportGapLocked()
	if s.closing == nil {
		s.closeLocked(tryLater(reason), last)
	}
	s.closer.closeWithin(evictionWait) // the writer may be blocked on the client
}

func (s *socket) isOpen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing == nil && !s.done
}

// closeState returns the close reason, or false while the socket is open.
func (s *socket) closeState() (e closeReason, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing == nil {
		return closeReason{}, false
	}
	return *s.closing, true
}

// readErrorExpected reports whether a Close frame or a forced close explains a read error.
func (s *socket) readErrorExpected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closer.received || s.closing != nil && s.closing.forced
}

// checkLiveness pings the client, or closes the socket if the client is dead or stalled.
func (s *socket) checkLiveness() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closer.conn == nil || s.closing != nil || s.liveness.busy.Load() {
		return
	}
	switch s.liveness.check() {
	case stalled:
		const reason = "message arrived too slowly"
		s.gateway.cfg.Events.SocketStalled()
		s.closeLocked(tryLater(reason), encodeClose(websocket.CloseTryAgainLater, reason))
	case silent:
		s.closeLocked(&closeReason{info: abnormalClose("ping timeout"), resumable: true}, nil)
	case alive:
		s.out.ping()
	}
}

func (s *socket) peerClosed(code int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closing != nil:
	case s.sequenced() && code == envelope.CloseResuming:
		s.closeLocked(&closeReason{info: abnormalClose("the client left to resume its session"), resumable: true}, encodeClose(code, ""))
	default:
		s.closeLocked(&closeReason{info: actor.CloseInfo{Code: code, Reason: reason}}, encodeClose(code, ""))
	}
	s.closing.info.Clean = !s.closing.draining && s.closing.info.Code != websocket.CloseAbnormalClosure
	s.closer.peerClosed()
}

func (s *socket) protocolError(reason string) {
	const code = websocket.CloseProtocolError
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing != nil {
		s.closing.forced = true
		return
	}
	s.closeLocked(&closeReason{
		info:   actor.CloseInfo{Code: code, Reason: reason},
		cause:  fmt.Errorf("%w: %s", problem.ErrProtocol, reason),
		forced: true,
	}, encodeClose(code, reason))
}

func (s *socket) closeSent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closer.closeSent()
}

func (s *socket) lost(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.done:
	case s.closing == nil:
		s.closeLocked(&closeReason{info: abnormalClose(reason), resumable: true}, nil)
	default:
		s.out.stop()
		s.closer.closeWithin(0)
	}
}

// closeLocked starts closing. last is the Close frame; if it is nil, the connection is closed
// immediately.
func (s *socket) closeLocked(e *closeReason, last []byte) {
	s.closing = e
	s.window.wake()
	limit := s.gateway.cfg.CloseWait
	if last != nil {
		s.out.close(last)
	} else {
		s.out.stop()
		limit = 0
	}
	if s.closer.conn != nil {
		s.armCloseTimerLocked(limit)
	}
}

// armCloseTimerLocked starts a timer that closes the connection after limit. Progress on the
// connection restarts the timer, except during shutdown.
func (s *socket) armCloseTimerLocked(limit time.Duration) {
	writes, received := s.out.writes.Load(), s.window.newest
	s.closer.begin(limit, func() bool {
		if limit == 0 || s.gateway.isClosing() {
			return false
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		receiving := s.closing.draining && (s.liveness.busy.Load() || s.window.newest != received)
		if receiving && s.closing.denied && !s.closer.received && !s.sequenced() {
			// Unread messages may be lost, and only a sequenced client would send them again.
			s.closing.resumable = false
			s.reportGapLocked()
		}
		progress := s.out.writes.Load() != writes || receiving
		if !progress || s.done || s.closer.final {
			return false
		}
		writes, received = s.out.writes.Load(), s.window.newest
		s.closer.timer.Reset(limit)
		return true
	})
	s.in.pin()
	if s.closing.forced {
		_ = s.closer.conn.SetReadDeadline(time.Now()) // wakes the reader
	}
}

// closeHandshake closes the connection once both sides have sent a Close frame (RFC 6455 7.1.1), or
// on timeout. It is guarded by socket.mu.
type closeHandshake struct {
	conn     net.Conn    // nil while the socket is pending
	timer    *time.Timer // closes conn; nil until begin
	received bool        // the client's Close frame has arrived
	sent     bool        // our Close frame has been written
	final    bool        // the deadline is no longer extended
}

// begin starts a timer that closes the connection after limit. When the timer fires, it first calls
// extended, which can keep the connection open by restarting the timer and returning true.
func (h *closeHandshake) begin(limit time.Duration, extended func() bool) {
	conn := h.conn
	h.timer = time.AfterFunc(limit, func() {
		if !extended() {
			_ = conn.Close()
		}
	})
}

// closeWithin resets the timer to limit and prevents extensions. It does nothing before begin.
func (h *closeHandshake) closeWithin(limit time.Duration) {
	if h.timer != nil {
		h.final = true
		h.timer.Reset(limit)
	}
}

func (h *closeHandshake) peerClosed() {
	h.received = true
	if h.sent {
		h.closeWithin(0)
	}
}

func (h *closeHandshake) closeSent() {
	h.sent = true
	if h.received {
		h.closeWithin(0)
	}
}

// finish stops the timer and returns the connection. The caller must release socket.mu before
// closing the connection, because closing a TLS connection can block.
func (h *closeHandshake) finish() net.Conn {
	h.timer.Stop()
	return h.conn
}

// unackedWindow tracks a socket's unacknowledged messages. The zero value is ready to use.
type unackedWindow struct {
	messages []unackedMessage // oldest first
	newest   uint64           // sequence number of the last message added
	bytes    int              // total size of messages
	room     chan struct{}    // non-nil while the reader waits
}

type unackedMessage struct {
	number  uint64
	through uint64 // the messages after number, up to this one, need no acknowledgement of their own
	size    int
}

// wait returns a channel that is closed by the next call to wake.
func (w *unackedWindow) wait() <-chan struct{} {
	w.room = make(chan struct{})
	return w.room
}

func (w *unackedWindow) wake() {
	if w.room != nil {
		close(w.room)
		w.room = nil
	}
}

// full reports whether a message must wait. An empty window admits a message of any size.
func (w *unackedWindow) full(size, maxMessages, maxBytes int) bool {
	return len(w.messages) >= maxMessages || (len(w.messages) > 0 && w.bytes+size > maxBytes)
}

// add appends a message. Sequence numbers must increase, but may have gaps.
func (w *unackedWindow) add(number uint64, size int) {
	w.messages = append(w.messages, unackedMessage{number: number, through: number, size: size})
	w.newest = number
	w.bytes += size
}

// skip notes a message that the object will not see. It reports whether all earlier messages have
// been acknowledged. Otherwise the message counts as acknowledged together with its predecessor.
func (w *unackedWindow) skip(number uint64) (acked bool) {
	if len(w.messages) > 0 {
		w.messages[len(w.messages)-1].through = number
	}
	return len(w.messages) == 0
}

// ack removes the messages up to number. It returns their size, and the last number that now counts
// as acknowledged. It ignores numbers outside the window, and returns zeros for them.
func (w *unackedWindow) ack(number uint64) (freed int, through uint64) {
	if number > w.newest {
		return 0, 0
	}
	n := 0
	for ; n < len(w.messages) && w.messages[n].number <= number; n++ {
		freed, through = freed+w.messages[n].size, w.messages[n].through
	}
	w.bytes -= freed
	if w.messages = w.messages[:copy(w.messages, w.messages[n:])]; len(w.messages) == 0 {
		w.messages = nil
	}
	return freed, through
}
