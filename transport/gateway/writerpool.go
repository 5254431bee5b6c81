package gateway

import (
	"io"
	"runtime"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/compute"
)

// Limits for coalescing frames into one write.
const (
	coalesceFrames = 16
	coalesceBytes  = 32 << 10
)

// sendersPerWorker is the number of senders that a worker takes at once. Fewer waiting senders are
// not worth another goroutine.
const sendersPerWorker = 16

// writerPool writes the frames of many sockets on a few goroutines, because a write usually fits
// into the kernel's buffer and costs little more than starting a goroutine would. Its workers never
// block: a socket whose write is incomplete continues on a goroutine of its own. The owner must
// call close.
type writerPool struct {
	// Immutable.
	running    *sync.WaitGroup
	wrote      func(frames, bytes int) // metrics hook
	maxWorkers int
	worker     func() // the method work, bound once

	goroutines compute.Goroutines // a new one would have to grow its stack
	buffers    sync.Pool          // *[]byte of coalesceBytes
	idle       sync.Pool          // *poolWorker

	mu      sync.Mutex     // guards the following fields; leaf lock
	ready   []*frameSender // FIFO, from index head
	head    int
	workers int
}

func newWriterPool(running *sync.WaitGroup, wrote func(frames, bytes int)) *writerPool {
	p := &writerPool{running: running, wrote: wrote, maxWorkers: runtime.GOMAXPROCS(0)}
	p.worker = p.work
	p.buffers.New = func() any { return new(make([]byte, 0, coalesceBytes)) }
	p.idle.New = func() any { return &poolWorker{pool: p} }
	return p
}

// close ends the idle goroutines. All senders must have finished.
func (p *writerPool) close() { p.goroutines.Wait() }

// enqueue gives the sender a turn after those that are already waiting.
func (p *writerPool) enqueue(s *frameSender) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = append(p.ready, s)
	if p.workers < p.maxWorkers && len(p.ready)-p.head > p.workers*sendersPerWorker {
		p.workers++
		p.running.Add(1)
		p.goroutines.Go(p.worker)
	}
}

// dequeue fills senders and returns their number. If that is 0, the calling worker must return.
func (p *writerPool) dequeue(senders []*frameSender) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := copy(senders, p.ready[p.head:])
	if p.head += n; p.head*2 >= len(p.ready) {
		p.ready, p.head = slices.Delete(p.ready, 0, p.head), 0
	}
	if n == 0 {
		p.workers--
	}
	return n
}

func (p *writerPool) work() {
	defer p.running.Done()
	w, _ := p.idle.Get().(*poolWorker)
	defer p.idle.Put(w)
	var senders [sendersPerWorker]*frameSender
	for n := p.dequeue(senders[:]); n > 0; n = p.dequeue(senders[:]) {
		for _, s := range senders[:n] {
			w.writeBatch(s)
		}
	}
}

// write writes the frames except for their first skip bytes. It coalesces small frames to save
// system calls.
func (p *writerPool) write(conn io.Writer, frames []frame, skip int) error {
	if len(frames) == 1 {
		_, err := conn.Write(frames[0].bytes[skip:])
		return err
	}
	pooled, _ := p.buffers.Get().(*[]byte)
	defer p.buffers.Put(pooled)
	_, err := conn.Write(coalesce(*pooled, frames)[skip:])
	return err
}

func coalesce(buf []byte, frames []frame) []byte {
	for _, f := range frames {
		buf = append(buf, f.bytes...)
	}
	return buf
}

// poolWorker is the reusable state of a writerPool's goroutine.
type poolWorker struct {
	pool   *writerPool
	frames [coalesceFrames]frame
	buffer []byte
}

// writeBatch takes the sender's turn, and writes one batch without blocking.
func (w *poolWorker) writeBatch(s *frameSender) {
	b := s.next(w.frames[:0])
	if len(b.frames) == 0 {
		return
	}
	n := 0
	switch {
	case len(b.frames) > 1:
		w.buffer = coalesce(w.buffer[:0], b.frames)
		n = s.raw.TryWrite(w.buffer)
	case b.bytes <= coalesceBytes: // a larger frame would delay the other sockets
		n = s.raw.TryWrite(b.frames[0].bytes)
	}
	if n < b.bytes {
		w.pool.finishBatch(s, frameBatch{slices.Clone(b.frames), b.bytes, b.last}, n)
		clear(b.frames)
		return
	}
	s.written(b, nil)
	s.yield(b.frames)
}

// finishBatch writes the rest of a batch on a new goroutine, which may block. That write also
// reports any error of the connection.
func (p *writerPool) finishBatch(s *frameSender, b frameBatch, skip int) {
	p.running.Go(func() {
		s.written(b, p.write(s, b.frames, skip))
		s.yield(b.frames)
	})
}
