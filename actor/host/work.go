package host

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// work is what a host has under way: events, and the goroutines on which they and all the
// rest run. A host that stops refuses what is new, waits until no event is under way,
// and then until no goroutine is left.
type work struct {
	closing chan struct{} // closed when the host begins to stop

	pending    atomic.Int64 // events that are posted and have not ended, tasks not counted
	running    atomic.Int64 // those of them that have begun
	goroutines sync.WaitGroup

	mu      sync.Mutex // guards the following fields; a leaf
	stopped bool       // closing is closed
	over    bool       // no background call may begin any more
	none    signal     // pending fell to 0
}

func newWork() *work { return &work{closing: make(chan struct{})} }

// close begins the stop, and reports whether it is the first to do so.
func (w *work) close() (first bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return false
	}
	w.stopped = true
	close(w.closing)
	return true
}

func (w *work) isClosing() bool {
	select {
	case <-w.closing:
		return true
	default:
		return false
	}
}

// add counts n events that are posted, or -n that have ended.
func (w *work) add(n int64) {
	if w.pending.Add(n) == 0 {
		w.mu.Lock()
		w.none.broadcast()
		w.mu.Unlock()
	}
}

// count counts an event that is posted (1) or has ended (-1), with the bytes that it holds.
func (w *work) count(ev *event, n int64) {
	if ev.hold != nil {
		ev.hold(n * ev.size)
	} else if n < 0 {
		ev.held.release()
	}
	if ev.kind != events.Task {
		w.add(n)
	}
}

// begun counts an event that begins (1), or is over (-1).
func (w *work) begun(ev *event, n int64) {
	if ev.kind != events.Task {
		w.running.Add(n)
	}
}

// drop ends an event that was posted and did not begin.
func (w *work) drop(ev *event, cause error) {
	w.count(ev, -1)
	if ev.isFirst() && ev.caller.fail != nil {
		ev.caller.fail(cause)
	}
}

// awaitNone returns when no event is under way, or ctx ends.
func (w *work) awaitNone(ctx context.Context) {
	for {
		w.mu.Lock()
		if w.pending.Load() == 0 {
			w.mu.Unlock()
			return
		}
		none := w.none.waitLocked()
		w.mu.Unlock()
		select {
		case <-none:
		case <-ctx.Done():
			return
		}
	}
}

// run runs f on a goroutine of its own. The caller is one that the host waits for, or
// starts an activation, which no host does that has ended them.
func (w *work) run(f func()) { w.goroutines.Go(f) }

// background runs f, which reaches another object by way of the network, on a goroutine
// of its own. The error is ErrClosing if the host does not wait for any more of them.
func (w *work) background(f func()) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over {
		return actor.ErrClosing
	}
	w.goroutines.Go(f)
	return nil
}

// end refuses background calls from now on.
func (w *work) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
}

// wait returns when no goroutine is left. The error says that ctx ended before.
func (w *work) wait(ctx context.Context) error {
	over := make(chan struct{})
	go func() { w.goroutines.Wait(); close(over) }()
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("actor: close: handlers still run: %w", context.Cause(ctx))
	}
}
