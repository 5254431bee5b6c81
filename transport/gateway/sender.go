package gateway

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
)

// frameSender writes frames to one client, in order and without gaps. Its goroutine runs only while the
// queue is not empty.
type frameSender struct {
	writers  *senderResources
	observer sendObserver
	cfg      *Config

	writes atomic.Uint32 // counts completed writes before the Close frame, to detect progress

	mu      sync.Mutex // guards the following fields
	queue   sendQueue
	conn    net.Conn // nil while the socket is pending
	state   sendState
	writing bool // the writer goroutine is running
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
func (s *frameSender) handlePing(payload string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.setPong(payload)
	s.startLocked()
	return nil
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

func (s *frameSender) connect(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = conn
	if s.queue.pending() {
		s.startLocked()
	}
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

// startLocked starts the writer goroutine if needed. Adding to the WaitGroup is safe because the
// socket keeps the counter above zero.
func (s *frameSender) startLocked() {
	if !s.writing && s.conn != nil && s.state < sendStopped {
		s.writing = true
		s.writers.running.Go(s.write)
	}
}

// write is the writer goroutine. It exits when the queue is empty.
func (s *frameSender) write() {
	var room [coalesceFrames]frame
	for batch := room[:0]; ; {
		next, bytes, last := s.next(batch)
		if batch = next; len(batch) == 0 {
			return
		}
		if err := s.writers.write(s, batch); err != nil {
			s.observer.writeFailed(err)
			s.stop() // a frame may be partly written, so no other frame can follow
			s.next(batch)
			return
		}
		s.writers.wrote(len(batch), bytes)
		if last {
			s.observer.closeSent()
		} else {
			s.writes.Add(1)
		}
	}
}

// next releases the written batch and returns the next. An empty result means the writer must exit.
func (s *frameSender) next(batch []frame) (next []frame, bytes int, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.release(batch)
	batch = batch[:0]
	if s.state < sendStopped {
		batch, bytes, last = s.queue.next(batch)
	}
	if last {
		s.state = sendStopped
	}
	if len(batch) == 0 {
		s.writing = false
		if s.state == sendReleased {
			s.queue.account.Close()
		}
	}
	return batch, bytes, last
}

// Limits for coalescing frames into one write.
const (
	coalesceFrames = 16
	coalesceBytes  = 32 << 10
)

type senderResources struct {
	running *sync.WaitGroup
	wrote   func(frames, bytes int) // metrics hook
	buffers sync.Pool               // *[]byte of coalesceBytes
}

func newSenderResources(running *sync.WaitGroup, wrote func(frames, bytes int)) *senderResources {
	return &senderResources{
		running: running, wrote: wrote,
		buffers: sync.Pool{New: func() any { b := make([]byte, 0, coalesceBytes); return &b }},
	}
}

// write coalesces small frames to save system calls.
func (w *senderResources) write(conn io.Writer, frames []frame) error {
	if len(frames) == 1 {
		_, err := conn.Write(frames[0].bytes)
		return err
	}
	pooled, _ := w.buffers.Get().(*[]byte)
	defer w.buffers.Put(pooled)
	buf := (*pooled)[:0]
	for _, f := range frames {
		frame := f.bytes
		if len(buf)+len(frame) > cap(buf) {
			if _, err := conn.Write(buf); err != nil {
				return err
			}
			buf = buf[:0]
		}
		if len(frame) > cap(buf) {
			if _, err := conn.Write(frame); err != nil {
				return err
			}
			continue
		}
		buf = append(buf, frame...)
	}
	_, err := conn.Write(buf)
	return err
}
