package host

import (
	"sync"
	"time"
)

const (
	// largeBytes is the size at which an event or batch counts as large.
	bulkBytes = 16 << 10
	// maxThrottleLimit is the highest limit on large bytes in flight. A single event may exceed it.
	mostBulk = 4 << 20
	// initialThrottleLimit applies until commit latency has been measured.
	firstBulk = 256 << 10
	// slowCommit is the commit latency above which the limit is halved.
	slowCommit = 100 * time.Millisecond
	// throttleStallTimeout is how long stalled work may delay other large events.
	bulkPatience = time.Second
)

// largeEventThrottle limits the bytes of large events in flight. Each takes milliseconds to encode,
// replicate and apply, so a burst would delay small events and Raft heartbeats.
//
// An event counts until its first yield point, and a batch until it commits. The limit adapts to
// commit latency (additive increase, multiplicative decrease). Objects are served round-robin. A
// small event waits only behind a large event of the same object.
type bulk struct {
	wake chan struct{} // capacity 1; wakes run

	mu      sync.Mutex // guards the following fields
	limit   int64      // from 1 (one event at a time) to maxThrottleLimit
	used    int64
	moved   bool // a large event has started since the last stall check
	waiting queue[*activation]
	waits   map[*activation]struct{}
	turn    *activation // may bypass the queue
	over    bool        // throttling has ended
}

func newBulk() *bulk {
	return &bulk{limit: firstBulk, wake: make(chan struct{}, 1), waits: make(map[*activation]struct{})}
}

// tryAcquire reports whether an event of that size may start. If not, it queues the activation. The
// caller holds act.mu.
func (b *bulk) take(act *activation, size int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.over && (b.used >= b.limit || b.waiting.len() > 0 && b.turn != act) {
		if _, waits := b.waits[act]; !waits {
			b.waits[act] = struct{}{}
			b.waiting.push(act)
			b.wakeLocked()
		}
		return false
	}
	b.used += size
	b.moved = true
	return true
}

// add counts the bytes of a batch, regardless of the limit.
func (b *bulk) add(size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used += size
}

// committed releases the bytes of a batch and adapts the limit to its latency.
func (b *bulk) committed(size int64, took time.Duration) {
	b.mu.Lock()
	if took > slowCommit {
		b.limit = max(1, b.limit/2)
	} else {
		b.limit = min(b.limit+size/4, mostBulk)
	}
	b.mu.Unlock()
	b.give(size)
}

func (b *bulk) give(size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used = max(0, b.used-size)
	if b.waiting.len() > 0 && b.used < b.limit {
		b.wakeLocked()
	}
}

func (b *bulk) wakeLocked() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// run admits queued activations as capacity frees up, and all of them at shutdown.
func (b *bulk) run(closed <-chan struct{}) {
	patience := time.NewTimer(bulkPatience)
	defer patience.Stop()
	for {
		waiting := b.admit()
		var impatient <-chan time.Time
		if waiting {
			impatient = patience.C
		}
		select {
		case <-b.wake:
			if !waiting {
				patience.Reset(bulkPatience)
			}
		case <-impatient:
			b.losePatience()
			patience.Reset(bulkPatience)
		case <-closed:
			b.mu.Lock()
			b.over = true
			b.mu.Unlock()
			b.admit()
			return
		}
	}
}

// admit resumes activations while there is capacity, and reports whether any remain queued.
func (b *bulk) admit() (waiting bool) {
	for {
		b.mu.Lock()
		b.turn = nil
		if waiting = b.waiting.len() > 0; !waiting || !b.over && b.used >= b.limit {
			b.mu.Unlock()
			return waiting
		}
		act := b.waiting.pop()
		delete(b.waits, act)
		b.turn = act
		b.mu.Unlock()
		act.mu.Lock()
		act.grantAndUnlock()
	}
}

// resetIfStalled clears the count if no large event has started since the last call. Otherwise a
// stuck handler, or small events that write large batches, could starve the queue.
func (b *bulk) losePatience() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.moved {
		b.used = 0
	}
	b.moved = false
}

// mayBegin reports whether the throttle lets ev take the input gate. The caller holds ev.act.mu.
func (b *bulk) mayBegin(ev *event) bool {
	if ev.size < bulkBytes || !ev.progress.began.IsZero() {
		return true
	}
	ev.progress.bulky = b.take(ev.act, ev.size)
	return ev.progress.bulky
}

// releaseEvent returns the capacity of an event that has ended or yielded.
func (b *bulk) rest(ev *event) {
	if ev.progress.bulky {
		ev.progress.bulky = false
		b.give(ev.size)
	}
}
