package host

import (
	"sync"
	"time"
)

const (
	// largeBytes is the size at which an event or batch counts as large.
	largeBytes = 16 << 10
	// maxThrottleLimit caps the adaptive limit on bytes in flight. A single event may exceed it.
	maxThrottleLimit = 4 << 20
	// initialThrottleLimit applies until commit latency has been measured.
	initialThrottleLimit = 256 << 10
	// slowCommit is the commit latency above which the limit is halved.
	slowCommit = 100 * time.Millisecond
	// throttleStallTimeout is how long stalled work may delay other large events.
	throttleStallTimeout = time.Second
)

// largeEventThrottle limits the bytes of large events in flight. Each takes milliseconds to encode,
// replicate and apply, so a burst would delay small events and Raft heartbeats.
//
// An event counts against the limit until its first yield point. A batch counts until it commits.
// The limit adapts to commit latency (additive increase, multiplicative decrease). Objects are
// served round-robin. A small event waits only behind a large event of the same object.
type largeEventThrottle struct {
	wake chan struct{} // capacity 1; wakes run

	mu         sync.Mutex // guards the following fields
	limit      int64      // from 1 (one event at a time) to maxThrottleLimit
	used       int64
	progressed bool // a large event has started since the last stall check
	waiting    queue[*activation]
	queued     map[*activation]struct{}
	admitted   *activation // may bypass the queue
	closed     bool        // throttling has ended
}

func newLargeEventThrottle() *largeEventThrottle {
	return &largeEventThrottle{limit: initialThrottleLimit, wake: make(chan struct{}, 1), queued: make(map[*activation]struct{})}
}

// tryAcquire reports whether an event of that size may start. If not, it queues the activation. The
// caller holds act.mu.
func (t *largeEventThrottle) tryAcquire(act *activation, size int64) bool {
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

// add counts the bytes of a batch, regardless of the limit.
func (t *largeEventThrottle) add(size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.used += size
}

// committed stops counting a batch's bytes, and adjusts the limit based on how long the commit took.
func (t *largeEventThrottle) committed(size int64, took time.Duration) {
	t.mu.Lock()
	if took > slowCommit {
		t.limit = max(1, t.limit/2)
	} else {
		t.limit = min(t.limit+size/4, maxThrottleLimit)
	}
	t.mu.Unlock()
	t.release(size)
}

func (t *largeEventThrottle) release(size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.used = max(0, t.used-size)
	if t.waiting.len() > 0 && t.used < t.limit {
		t.wakeLocked()
	}
}

func (t *largeEventThrottle) wakeLocked() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// run admits queued activations as capacity frees up. At shutdown it admits all that remain.
func (t *largeEventThrottle) run(closed <-chan struct{}) {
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
func (t *largeEventThrottle) admit() (waiting bool) {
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
func (t *largeEventThrottle) resetIfStalled() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.progressed {
		t.used = 0
	}
	t.progressed = false
}

// mayBegin reports whether the throttle lets ev take the input gate. The caller holds ev.act.mu.
func (t *largeEventThrottle) mayBegin(ev *event) bool {
	if ev.size < largeBytes || ev.progress.began != 0 {
		return true
	}
	ev.progress.throttled = t.tryAcquire(ev.act, ev.size)
	return ev.progress.throttled
}

// releaseEvent stops counting an event against the limit once the event has ended or yielded.
func (t *largeEventThrottle) releaseEvent(ev *event) {
	if ev.progress.throttled {
		ev.progress.throttled = false
		t.release(ev.size)
	}
}
