package schedule

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// ShardTimer tracks the earliest due time of each owned shard. It is safe for concurrent use.
type ShardTimer struct {
	wake  chan struct{} // capacity 1; never closed
	stop  chan struct{}
	probe chan struct{} // see Probe
	wg    sync.WaitGroup

	mu   sync.Mutex       // guards the following field
	next map[uint32]int64 // by shard; 0 if nothing is due
}

// NewTimer returns a timer that has no shards and is not started.
func NewTimer() *ShardTimer {
	return &ShardTimer{wake: make(chan struct{}, 1), stop: make(chan struct{}), probe: make(chan struct{}), next: make(map[uint32]int64)}
}

// Start calls tick repeatedly on a new goroutine. tick handles the due work and returns the delay
// until the next call. If ok is false, the timer sleeps until it is woken.
func (t *ShardTimer) Start(tick func(now time.Time) (wait time.Duration, ok bool)) {
	t.wg.Go(func() { t.loop(tick) })
}

// Probe returns a channel from which the timer's goroutine receives between ticks. If a send on the
// channel completes, the goroutine is not stuck.
func (t *ShardTimer) Probe() chan<- struct{} { return t.probe }

// Close stops the timer and waits for its goroutine.
func (t *ShardTimer) Close() {
	close(t.stop)
	t.wg.Wait()
}

func (t *ShardTimer) loop(tick func(now time.Time) (time.Duration, bool)) {
	for {
		var due <-chan time.Time
		var timer *time.Timer
		if wait, ok := tick(time.Now()); ok {
			timer = time.NewTimer(wait)
			due = timer.C
		}
		select {
		case <-t.stop:
			return
		case <-t.wake:
		case <-t.probe:
		case <-due:
		}
		if timer != nil {
			timer.Stop()
		}
	}
}

// Wake requests an immediate tick.
func (t *ShardTimer) Wake() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// SetOwned adds or removes a shard. An added shard is due immediately.
func (t *ShardTimer) SetOwned(shard uint32, owned bool) {
	t.mu.Lock()
	if owned {
		t.next[shard] = 1
	} else {
		delete(t.next, shard)
	}
	t.mu.Unlock()
	t.Wake()
}

// Owned returns the owned shards in ascending order.
func (t *ShardTimer) Owned() []uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.next))
}

// Owns reports whether the shard is owned.
func (t *ShardTimer) Owns(shard uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, owned := t.next[shard]
	return owned
}

// Schedule sets an owned shard's due time, unless the shard is already due earlier. It does not block.
func (t *ShardTimer) Schedule(shard uint32, due int64) {
	t.mu.Lock()
	next, owned := t.next[shard]
	sooner := owned && (next == 0 || due < next)
	if sooner {
		t.next[shard] = due
	}
	t.mu.Unlock()
	if sooner {
		t.Wake()
	}
}

// ScheduleNow makes an owned shard due immediately.
func (t *ShardTimer) ScheduleNow(shard uint32) { t.Schedule(shard, 1) }

// TakeDue returns the shards that are due at ms with their due times, and clears those.
func (t *ShardTimer) TakeDue(ms int64) (due map[uint32]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for shard, next := range t.next {
		if next == 0 || next > ms {
			continue
		}
		if due == nil {
			due = make(map[uint32]int64)
		}
		due[shard], t.next[shard] = next, 0
	}
	return due
}

// Earliest returns the earliest due time, or 0 if there is none.
func (t *ShardTimer) Earliest() (first int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, next := range t.next {
		if next != 0 && (first == 0 || next < first) {
			first = next
		}
	}
	return first
}
