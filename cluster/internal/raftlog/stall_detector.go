package raftlog

import (
	"sync"
	"sync/atomic"
	"time"
)

// stallDetector tracks the oldest write in progress. Queries take no lock, so they never block.
type stallDetector struct {
	oldest atomic.Pointer[writeInProgress] // nil when idle

	mu     sync.Mutex         // guards the following field
	writes []*writeInProgress // oldest first
}

type writeInProgress struct {
	start time.Time
	done  bool // guarded by stallDetector.mu
}

// begin registers a write. The caller must pass the result to end.
func (w *stallDetector) begin() *writeInProgress {
	p := &writeInProgress{start: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes = append(w.writes, p)
	w.oldest.Store(w.writes[0])
	return p
}

func (w *stallDetector) end(p *writeInProgress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.done = true
	n := 0
	for n < len(w.writes) && w.writes[n].done {
		w.writes[n] = nil
		n++
	}
	if w.writes = w.writes[n:]; len(w.writes) == 0 {
		w.writes = nil
		w.oldest.Store(nil)
		return
	}
	w.oldest.Store(w.writes[0])
}

// stalled reports whether the oldest write has been waiting for longer than d.
func (w *stallDetector) stalled(d time.Duration) bool {
	p := w.oldest.Load()
	return p != nil && time.Since(p.start) > d
}
