package gateway

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
)

// sender writes frames to one client, in order and without gaps. Its goroutine runs only while the
// queue is not empty.
type sender struct {
	writers *writers
	hears   sendingEnds
	cfg     *Config

	writes atomic.Uint32 // counts completed writes before the Close frame, to detect progress

	mu      sync.Mutex // guards the following fields
	out     outgoing
	conn    net.Conn // nil while the socket is pending
	state   sendState
	writing bool // the writer goroutine is running
	watched bool // a stall check is scheduled
}

// sendObserver receives a sender's notifications.
type sendingEnds interface {
	closeSent()
	writeFailed(err error)
	stalled() // the client is a slow consumer
	reading() // the client has read part of a large frame
}

// sendState only ever increases.
type sendState uint8

const (
	sendsAll      sendState = iota
	sendsRest               // writes the queued frames and the Close frame
	sendsNothing            // the Close frame was written, or the connection is lost
	sendsReleased           // the account is closed when the writer exits
)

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

// ping sends a ping ahead of the queued frames.
func (s *sender) ping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.ping = true
	s.startLocked()
}

// handlePing queues a pong. Only the latest ping needs one (RFC 6455 5.5.3), so pings cannot fill
// the queue.
func (s *sender) answerPing(payload string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.answer(payload)
	s.startLocked()
	return nil
}

func (s *sender) connect(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = conn
	if s.out.waits() {
		s.startLocked()
	}
}

// close queues the Close frame last and accepts no further frames. Later calls have no effect.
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

// abort is like close, but drops the queued frames.
func (s *sender) cut(last []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.drop()
	s.endLocked(last)
}

// stop discards everything, because the connection is lost.
func (s *sender) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = max(s.state, sendsNothing)
	s.out.drop()
}

// release stops the sender and closes the socket's memory account.
func (s *sender) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = sendsReleased
	s.out.drop()
	if !s.writing {
		s.out.account.Close()
	}
}

// startLocked starts the writer if needed. The socket still counts in the WaitGroup, so adding to
// it is safe.
func (s *sender) startLocked() {
	if !s.writing && s.conn != nil && s.state < sendsNothing {
		s.writing = true
		s.writers.running.Go(s.write)
	}
}

// write is the writer goroutine. It exits when the queue is empty.
func (s *sender) write() {
	var room [coalesceFrames]frame
	for batch := room[:0]; ; {
		next, bytes, last := s.next(batch)
		if batch = next; len(batch) == 0 {
			return
		}
		if err := s.writers.write(s, batch); err != nil {
			s.hears.writeFailed(err)
			s.stop() // nothing can follow a partial frame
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

// next releases the written batch and returns the next one. If that is empty, the writer must exit.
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
