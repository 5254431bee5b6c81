package gateway

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
)

// sender is the way to one client: what waits for it, and the goroutine that writes, which
// runs only while there is something to write. The client gets what was sent from the
// first frame on without a gap, and our Close frame last.
type sender struct {
	// Fixed after register.
	writers *writers
	hears   sendingEnds
	cfg     *Config

	writes atomic.Uint32 // counts completed writes before the Close frame, to detect progress

	mu      sync.Mutex // guards the following fields
	out     outgoing
	conn    net.Conn // nil while the socket is pending
	state   sendState
	writing bool // write runs
	watched bool // a stall check is scheduled
}

// sendingEnds is what a sender tells its socket, each at most once.
type sendingEnds interface {
	closeSent() // our Close frame has left
	writeFailed(err error)
	stalled() // the client is a slow consumer
	reading() // the client has read part of a large frame
}

// sendState says what a sender still does. It only grows.
type sendState uint8

const (
	sendsAll      sendState = iota
	sendsRest               // takes no more frames; those that wait leave, and then our Close frame
	sendsNothing            // the Close frame has left, or the connection is lost
	sendsReleased           // the socket has ended; the account is closed when the writer has nothing in hand
)

// reasonSlow is what a client hears that is too far behind.
const reasonSlow = "the client reads too slowly"

// send queues one frame, unless the socket is closing.
func (s *sender) send(f frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == sendsAll {
		s.out.push(f)
		s.startLocked()
		s.watchLocked()
	}
}

// watchLocked schedules a stall check while the queue is long.
func (s *sender) watchLocked() {
	if !s.watched && s.out.exceeds(s.cfg.QueueFrames, s.cfg.QueueBytes) {
		s.watched = true
		writes := s.writes.Load()
		time.AfterFunc(s.cfg.StallTimeout, func() { s.checkStall(writes) })
	}
}

// checkStall closes the socket if no write has completed since the check was scheduled. Only the
// Close frame follows the dropped frames, so the client never continues after a gap.
func (s *sender) checkStall(writes uint32) {
	s.mu.Lock()
	s.watched = false
	stalled := s.state == sendsAll && s.writes.Load() == writes
	if stalled {
		s.out.drop()
		s.endLocked(encodeClose(websocket.CloseTryAgainLater, reasonSlow))
	}
	s.watchLocked()
	s.mu.Unlock()
	if stalled {
		s.hears.stalled()
	}
}

// Write writes to the connection in chunks, so that progress within a large frame is visible.
func (s *sender) Write(p []byte) (written int, err error) {
	const chunkBytes = 64 << 10
	for {
		n, err := s.conn.Write(p[written:min(len(p), written+chunkBytes)])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
		s.writes.Add(1)
		s.hears.reading()
	}
}

// ping sends a ping, ahead of what waits.
func (s *sender) ping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.ping = true
	s.startLocked()
}

// answerPing is the peer's ping, seen by the reader. Only the last one needs an
// answer (RFC 6455 5.5.3), so a peer cannot fill a queue with pings.
func (s *sender) answerPing(payload string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.answer(payload)
	s.startLocked()
	return nil
}

// connect gives the sender its connection.
func (s *sender) connect(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = conn
	if s.out.waits() {
		s.startLocked()
	}
}

// end takes no more frames, and has last, our Close frame, leave behind those that
// wait. Only the first end counts.
func (s *sender) end(last []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLocked(last)
}

func (s *sender) endLocked(last []byte) {
	if s.state == sendsAll {
		s.state, s.out.last = sendsRest, last
		s.startLocked()
	}
}

// cut is end, but drops what waits.
func (s *sender) cut(last []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.drop()
	s.endLocked(last)
}

// stop sends nothing more: the connection is lost.
func (s *sender) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = max(s.state, sendsNothing)
	s.out.drop()
}

// release is the end of the sender, and of the socket's account.
func (s *sender) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = sendsReleased
	s.out.drop()
	if !s.writing {
		s.out.account.Close()
	}
}

// startLocked starts the writer unless it runs. The socket has not been released, so the
// gateway waits for it, and may be given more to wait for.
func (s *sender) startLocked() {
	if !s.writing && s.conn != nil && s.state < sendsNothing {
		s.writing = true
		s.writers.running.Go(s.write)
	}
}

// write writes what is queued and ends. Only one writer of a socket runs at a
// time, and nobody else writes to the connection.
func (s *sender) write() {
	var room [coalesceFrames]frame
	for batch := room[:0]; ; {
		next, bytes, last := s.next(batch)
		if batch = next; len(batch) == 0 {
			return
		}
		if err := s.writers.write(s, batch); err != nil {
			s.hears.writeFailed(err)
			s.stop() // after part of a frame nothing else can follow
			s.next(batch)
			return
		}
		s.writers.wrote(len(batch), bytes)
		if last {
			s.hears.closeSent()
		} else {
			s.writes.Add(1)
		}
	}
}

// next takes the next frames from the queue, see outgoing.next. None means that the
// writer ends. They take the place of those in batch, which have left.
func (s *sender) next(batch []frame) (next []frame, bytes int, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.letGo(batch)
	batch = batch[:0]
	if s.state < sendsNothing {
		batch, bytes, last = s.out.next(batch)
	}
	if last {
		s.state = sendsNothing
	}
	if len(batch) == 0 {
		s.writing = false
		if s.state == sendsReleased {
			s.out.account.Close()
		}
	}
	return batch, bytes, last
}
