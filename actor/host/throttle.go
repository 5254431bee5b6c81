package host

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
)

// Parameters of the queue for large events.
const (
	// largeBytes is the size at which an event or batch counts as large.
	largeBytes = 16 << 10
	// If an object writes two batches of bulkBytes within fewer than bulkEvents events, its next event is
	// expected to write as much again. A handler's continuations fit in between, but not the ticks
	// between two periodic saves, which would make a game room queue after each save.
	bulkBytes, bulkEvents = 128 << 10, 8
	// The range of the adaptive limit on bytes in flight. A single event may exceed the limit.
	minThrottleLimit, maxThrottleLimit = 512 << 10, 4 << 20
	// slowCommit is the commit latency above which the limit is halved.
	slowCommit = 100 * time.Millisecond
	// throttleStallTimeout is how long stalled work may delay other large events.
	throttleStallTimeout = time.Second
)

// Parameters of the commit window.
const (
	// congestedBytes is the total size of a node's uncommitted batches at which the window applies.
	congestedBytes = 1 << 20
	// commitWindow is the total size of an object's uncommitted batches at which its events wait.
	commitWindow = 32 << 10
)

// writeThrottle delays the events of objects that write a lot. All objects share the logs and the
// disk, so without it their backlog would delay every commit, and then get batches rejected.
//
// While the node is congested, an object whose commit window is full runs no event until its own
// batches commit. Its outputs would have waited for those batches anyway.
//
// Large events also wait in a node-wide queue, which serves objects round-robin and limits the bytes
// in flight. An event is large if its input is, or if it follows repeated bulk batches. It counts
// against the limit until its next yield point, and a large batch counts until it commits. The
// limit adapts to commit latency (additive increase, multiplicative decrease).
type writeThrottle struct {
	wake        chan struct{} // capacity 1; wakes run
	uncommitted atomic.Int64  // bytes of the node's batches of any size that await their outcome

	mu         sync.Mutex // guards the following fields
	limit      int64
	used       int64
	progressed bool // a large event has started since the last stall check
	waiting    queue[*activation]
	queued     map[*activation]struct{}
	admitted   *activation // may bypass the queue
	closed     bool        // the queue no longer holds events back
}

func newWriteThrottle() *writeThrottle {
	return &writeThrottle{limit: minThrottleLimit, wake: make(chan struct{}, 1), queued: make(map[*activation]struct{})}
}

// writeLoad is an activation's state for the writeThrottle. It is guarded by activation.mu.
type writeLoad struct {
	uncommitted int64 // bytes of the sealed batches that await their outcome
	expected    int64 // if not 0, the next event queues, and is expected to write this many bytes
	recentBulk  int   // number of further events in which a bulk batch counts as a repetition
}

// sealed records a batch, given the size of the input of the event that wrote it. A batch that is
// about as large as that input says nothing about the next event, whose own input will be measured.
func (l *writeLoad) sealed(size, input int64) {
	l.uncommitted += size
	if size < bulkBytes || size <= 2*input {
		return
	}
	if l.recentBulk > 0 {
		l.expected = size
	}
	l.recentBulk = bulkEvents
}

func (l *writeLoad) windowFull() bool { return l.uncommitted >= commitWindow }

// mayRun reports whether ev may take the input gate. The caller holds ev.act.mu.
func (t *writeThrottle) mayRun(ev *event) bool {
	act := ev.act
	if ev.trigger == events.Deactivate { // a late BeforeDeactivate would lose the object's unsaved state
		return true
	}
	if act.load.windowFull() && t.uncommitted.Load() >= congestedBytes {
		return false // activation.committed tries again
	}
	var size int64
	if ev.progress.state == eventQueued {
		size = ev.size
	}
	// A drain or critical section has a deadline.
	if _, draining := act.gate.mailbox.draining.holding(); !draining && act.gate.mailbox.sections == nil {
		size = max(size, act.load.expected)
	}
	if size >= largeBytes {
		size = min(size, maxThrottleLimit)
		if !t.tryAcquire(act, size) {
			return false
		}
		ev.progress.reserved, act.load.expected = int32(size), 0
	}
	act.load.recentBulk = max(0, act.load.recentBulk-1)
	return true
}

// releaseEvent stops counting an event against the limit once the event has ended or yielded.
func (t *writeThrottle) releaseEvent(ev *event) {
	if size := ev.progress.reserved; size > 0 {
		ev.progress.reserved = 0
		t.release(int64(size))
	}
}

// tryAcquire reports whether an event of that size may start. If not, it queues the activation. The
// caller holds act.mu.
func (t *writeThrottle) tryAcquire(act *activation, size int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed && (t.used >= t.limit || t.waiting.len() > 0 && t.admitted != act) {
		if _, waits := t.queued[act]; !waits {
			t.queued[act] = struct{}{}
			t.waiting.push(act)
			t.wakeLocked()
		}
		return false
	}
	t.used += size
	t.progressed = true
	return true
}

// submitted counts the bytes of a batch, regardless of the limit.
func (t *writeThrottle) submitted(size int64) {
	t.uncommitted.Add(size)
	if size < largeBytes {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.used += size
}

// resolved stops counting a batch's bytes, and adjusts the limit based on how long the commit took.
func (t *writeThrottle) resolved(size int64, took time.Duration) {
	t.uncommitted.Add(-size)
	if size < largeBytes {
		return
	}
	t.mu.Lock()
	if took > slowCommit {
		t.limit = max(minThrottleLimit, t.limit/2)
	} else {
		t.limit = min(t.limit+size/4, maxThrottleLimit)
	}
	t.mu.Unlock()
	t.release(size)
}

func (t *writeThrottle) release(size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.used = max(0, t.used-size)
	if t.waiting.len() > 0 && t.used < t.limit {
		t.wakeLocked()
	}
}

func (t *writeThrottle) wakeLocked() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// run admits queued activations as capacity frees up. At shutdown it admits all that remain.
func (t *writeThrottle) run(closed <-chan struct{}) {
	timeout := time.NewTimer(throttleStallTimeout)
	defer timeout.Stop()
	for {
		waiting := t.admit()
		var stalled <-chan time.Time
		if waiting {
			stalled = timeout.C
		}
		select {
		case <-t.wake:
			if !waiting {
				timeout.Reset(throttleStallTimeout)
			}
		case <-stalled:
			t.resetIfStalled()
			timeout.Reset(throttleStallTimeout)
		case <-closed:
			t.mu.Lock()
			t.closed = true
			t.mu.Unlock()
			t.admit()
			return
		}
	}
}

// admit resumes activations while there is capacity, and reports whether any remain queued.
func (t *writeThrottle) admit() (waiting bool) {
	for {
		t.mu.Lock()
		t.admitted = nil
		if waiting = t.waiting.len() > 0; !waiting || !t.closed && t.used >= t.limit {
			t.mu.Unlock()
			return waiting
		}
		act := t.waiting.pop()
		delete(t.queued, act)
		t.admitted = act
		t.mu.Unlock()
		act.mu.Lock()
		act.grantAndUnlock()
	}
}

// resetIfStalled resets the count of bytes in flight if no large event has started since the last call.
// Otherwise a stuck handler, or small events that write large batches, could starve the queue.
func (t *writeThrottle) resetIfStalled() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.progressed {
		t.used = 0
	}
	t.progressed = false
}
