package host

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// workTracker counts a host's events, and tracks its goroutines so that Close can wait for them.
type workTracker struct {
	closing chan struct{} // closed when the host begins to stop

	pending    atomic.Int64 // queued and running events, excluding tasks
	running    atomic.Int64 // the pending events that have started
	goroutines sync.WaitGroup
	handlers   compute.Goroutines // run events; they also count in goroutines while they do

	mu      sync.Mutex // guards the following fields; leaf lock
	stopped bool       // the closing channel has been closed
	ended   bool       // trySpawn fails
}

func newWorkTracker() *workTracker { return &workTracker{closing: make(chan struct{})} }

// close starts the shutdown, and reports whether this was the first call.
func (w *workTracker) close() (first bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return false
	}
	w.stopped = true
	close(w.closing)
	return true
}

func (w *workTracker) isClosing() bool {
	select {
	case <-w.closing:
		return true
	default:
		return false
	}
}

// add adjusts the number of pending events by n, which is negative for events that have ended.
func (w *workTracker) add(n int64) { w.pending.Add(n) }

// count updates the event and byte totals. n is 1 when the event is posted, and -1 when it ends.
func (w *workTracker) count(ev *event, n int64) {
	if ev.charge != nil {
		ev.charge(n * ev.size)
	} else if n < 0 {
		ev.requestBody.Release()
	}
	if ev.kind != events.Task {
		w.add(n)
	}
}

// addRunning updates the number of running events. n is 1 when ev starts, and -1 when it finishes.
func (w *workTracker) addRunning(ev *event, n int64) {
	if ev.kind != events.Task {
		w.running.Add(n)
	}
}

func (w *workTracker) drop(ev *event, cause error) {
	w.count(ev, -1)
	if ev.isFirst() && ev.caller.fail != nil {
		ev.caller.fail(cause)
	}
}

// spawn runs f on a goroutine that Host.Close waits for. It must not be called after that wait has
// returned. Calling it from another tracked goroutine is always safe.
func (w *workTracker) spawn(f func()) { w.goroutines.Go(f) }

// spawnRunner is like spawn, but runs ev and the events that follow it.
func (w *workTracker) spawnRunner(runners *runnerPool, ev *event) {
	w.goroutines.Add(1)
	w.handlers.Go(func() {
		defer w.goroutines.Done()
		runners.run(ev)
	})
}

// trySpawn is like spawn, but safe to call from an untracked goroutine. It returns ErrClosing once
// end has been called.
func (w *workTracker) trySpawn(f func()) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended {
		return actor.ErrClosing
	}
	w.goroutines.Go(f)
	return nil
}

// tryTrack makes Host.Close wait until the caller calls goroutines.Done. It reports false once end
// has been called.
func (w *workTracker) tryTrack() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.ended {
		w.goroutines.Add(1)
	}
	return !w.ended
}

func (w *workTracker) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
}

// wait waits for all tracked goroutines, and fails if ctx ends first.
func (w *workTracker) wait(ctx context.Context) error {
	over := make(chan struct{})
	go func() { w.goroutines.Wait(); w.handlers.Wait(); close(over) }()
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("actor: close: handlers are still running: %w", context.Cause(ctx))
	}
}
