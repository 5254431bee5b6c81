package gateway

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/internal/rawsocket"
)

// frameSender writes frames to one client, in order and without gaps. While its queue is not empty,
// exactly one goroutine has its turn to write, or the sender waits in the writerPool for one.
type frameSender struct {
	writers  *writerPool
	observer sendObserver
	cfg      *Config

	writes atomic.Uint32 // counts completed writes before the Close frame, to detect progress

	mu      sync.Mutex // guards the following fields
	queue   sendQueue
	conn    net.Conn         // nil while the socket is pending
	raw     rawsocket.Handle // of conn, if direct is set
	direct  bool             // conn is a plain socket that can be read and written without blocking
	state   sendState
	writing bool // a goroutine has its turn to write, or one has been requested
	watched bool // a stall check is scheduled
}

type sendObserver interface {
	closeSent()
	writeFailed(err error)
	stalled() // the client is a slow consumer
	reading() // the client has read part of a large frame
}

// sendState is the state of a frameSender. A sender never returns to an earlier state.
type sendState uint8

const (
	sendOpen     sendState = iota
	sendClosing            // the remaining frames and then the Close frame are being written
	sendStopped            // the Close frame was written, or the connection is lost
	sendReleased           // the memory account is closed as soon as no writer is running
)

const reasonSlow = "the client reads too slowly"

// send queues one frame, unless the socket is closing.
func (s *frameSender) send(f frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == sendOpen {
		s.queue.push(f)
		s.startLocked()
		s.watchLocked()
	}
}

// watchLocked schedules a stall check if the queue exceeds QueueFrames or QueueBytes.
func (s *frameSender) watchLocked() {
	if !s.watched && s.queue.exceeds(s.cfg.QueueFrames, s.cfg.QueueBytes) {
		s.watched = true
		writes := s.writes.Load()
		time.AfterFunc(s.cfg.StallTimeout, func() { s.checkStall(writes) })
	}
}

// checkStall closes the socket if no write has completed since the check was scheduled. It drops
// the queued frames and sends only a Close frame, so the client receives no data after the gap.
func (s *frameSender) checkStall(writes uint32) {
	s.mu.Lock()
	s.watched = false
	stalled := s.state == sendOpen && s.writes.Load() == writes
	if stalled {
		s.queue.drop()
		s.closeLocked(encodeClose(websocket.CloseTryAgainLater, reasonSlow))
	}
	s.watchLocked()
	s.mu.Unlock()
	if stalled {
		s.observer.stalled()
	}
}

// Write writes to the connection in chunks, so that progress within a large frame is visible.
func (s *frameSender) Write(p []byte) (written int, err error) {
	const chunkBytes = 64 << 10
	for {
		n, err := s.conn.Write(p[written:min(len(p), written+chunkBytes)])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
		s.writes.Add(1)
		s.observer.reading()
	}
}

// ping sends a ping ahead of the queued frames.
func (s *frameSender) ping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.ping = true
	s.startLocked()
}

// handlePing queues a pong, replacing any pong that has not been sent yet (RFC 6455 5.5.3). A
// client therefore cannot fill the queue by sending pings.
func (s *frameSender) handlePing(payload []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.setPong(payload)
	s.startLocked()
}

// acknowledge tells a sequenced client that its messages up to number were handled, replacing any
// acknowledgement that has not been sent yet. A closing socket acknowledges nothing, because the
// owner also acknowledges the messages that it drops after a close.
func (s *frameSender) acknowledge(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == sendOpen {
		s.queue.ack = number
		s.startLocked()
	}
}

// heartbeat queues the reply to a sequenced client's heartbeat, replacing any that has not been sent.
func (s *frameSender) heartbeat(reply []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.heartbeat = reply
	s.startLocked()
}

// connect returns the handle of conn, or nil if it has none.
func (s *frameSender) connect(conn net.Conn) *rawsocket.Handle {
	s.mu.Lock()
	defer s.mu.Unlock()
	lender, ok := conn.(rawsocket.Lender)
	s.conn, s.direct = conn, ok && lender.Lend(&s.raw)
	if s.queue.pending() {
		s.startLocked()
	}
	if !s.direct {
		return nil
	}
	return &s.raw
}

// close queues the Close frame last and accepts no further frames. Later calls have no effect.
func (s *frameSender) close(last []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeLocked(last)
}

func (s *frameSender) closeLocked(last []byte) {
	if s.state == sendOpen {
		s.state, s.queue.last = sendClosing, last
		s.startLocked()
	}
}

// abort is like close, but drops the queued frames.
func (s *frameSender) abort(last []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.drop()
	s.closeLocked(last)
}

// stop discards the queued frames and prevents further writes, after the connection is lost.
func (s *frameSender) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = max(s.state, sendStopped)
	s.queue.drop()
}

// release stops the sender and closes the socket's memory account.
func (s *frameSender) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = sendReleased
	s.queue.drop()
	if !s.writing {
		s.queue.account.Close()
	}
}

// startLocked arranges for the queue to be written. Adding to the WaitGroup is safe because the
// socket keeps the counter above zero.
func (s *frameSender) startLocked() {
	if s.writing || s.conn == nil || s.state >= sendStopped {
		return
	}
	s.writing = true
	if s.direct {
		s.writers.enqueue(s)
	} else {
		s.writers.running.Go(s.drain)
	}
}

// drain writes until the queue is empty. It blocks for as long as the client does not read.
func (s *frameSender) drain() {
	var room [coalesceFrames]frame
	for b := s.next(room[:0]); len(b.frames) > 0; b = s.next(b.frames) {
		s.written(b, s.writers.write(s, b.frames, 0))
	}
}

// written reports the result of writing a batch.
func (s *frameSender) written(b frameBatch, err error) {
	if err != nil {
		s.observer.writeFailed(err)
		s.stop() // a frame may be partly written, so no other frame can follow
		return
	}
	s.writers.wrote(len(b.frames), b.bytes)
	if b.last {
		s.observer.closeSent()
	} else {
		s.writes.Add(1)
	}
}

// frameBatch holds the frames of one write.
type frameBatch struct {
	frames []frame
	bytes  int
	last   bool // it ends with the Close frame
}

// next releases the written frames and returns the next batch in their place. An empty batch ends
// the caller's turn as the writer.
func (s *frameSender) next(written []frame) (b frameBatch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.release(written)
	if s.state < sendStopped {
		b.frames, b.bytes, b.last = s.queue.next(written[:0])
	}
	if b.last {
		s.state = sendStopped
	}
	if len(b.frames) == 0 {
		s.endTurnLocked()
	}
	return b
}

// yield releases the written frames and ends the caller's turn as the writer. If more frames are
// queued, the sender waits for another turn.
func (s *frameSender) yield(written []frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.release(written)
	s.endTurnLocked()
	if s.queue.pending() {
		s.startLocked()
	}
}

func (s *frameSender) endTurnLocked() {
	s.writing = false
	if s.state == sendReleased {
		s.queue.account.Close()
	}
}
