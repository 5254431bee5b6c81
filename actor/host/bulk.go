package host

import (
	"sync"
	"time"
)

const (
	// bulkBytes is the size from which on an event or a batch is large.
	bulkBytes = 16 << 10
	// mostBulk is how many bytes of large events and batches a host has under way at
	// most before the next large event waits. One may be larger.
	mostBulk = 4 << 20
	// firstBulk is what that bound is until commits have been seen to be quick.
	firstBulk = 256 << 10
	// slowCommit is how long the commit of a large batch takes if too much is under way.
	slowCommit = 100 * time.Millisecond
	// bulkPatience is how long those that do not get on may hold up others.
	bulkPatience = time.Second
)

// bulk has large events take turns. What one makes its node and two others do, to
// encode, log, replicate and apply it, costs milliseconds. Hundreds at once would keep
// everybody waiting for as long as they take together: small events, and heartbeats,
// without which shards lose their owners.
//
// A large event counts while it runs, and its batch until it is committed; outside
// waits do not. How many bytes may be under way follows from how long commits take.
// Objects take turns, an event each. Small events never wait, but for a large one of
// their own object.
type bulk struct {
	wake chan struct{} // one slot: somebody waits, or there is room

	mu      sync.Mutex // guards the following fields
	limit   int64      // of used; from 1, which is one event at a time, to mostBulk
	used    int64
	moved   bool // a large event has begun since patience was last looked at
	waiting queue[*activation]
	waits   map[*activation]struct{}
	turn    *activation // may go before those that wait
	over    bool        // nobody waits any more
}

func newBulk() *bulk {
	return &bulk{limit: firstBulk, wake: make(chan struct{}, 1), waits: make(map[*activation]struct{})}
}

// take reports whether an event of that size may begin now. If not, the activation is
// asked to go on when it is its turn. The caller holds its mutex.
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

// add counts bytes that are under way besides.
func (b *bulk) add(size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used += size
}

// committed takes back the bytes of a batch, and learns from the time that it took.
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

// give takes back what is not under way any more.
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

// run has those who wait go on as there is room, until closed; then all of them.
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

// admit has activations go on while there is room, and reports whether some still wait.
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

// losePatience forgets what is under way if no large event has begun for a while. It may be
// stuck, or there is always something: small events that write much do not wait.
func (b *bulk) losePatience() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.moved {
		b.used = 0
	}
	b.moved = false
}

// mayBegin reports whether an event may have the gate now, as far as its size goes. The
// caller holds the mutex of its activation.
func (b *bulk) mayBegin(ev *event) bool {
	if ev.size < bulkBytes || !ev.progress.began.IsZero() {
		return true
	}
	ev.progress.bulky = b.take(ev.act, ev.size)
	return ev.progress.bulky
}

// rest notes that an event does not run any more, or not now.
func (b *bulk) rest(ev *event) {
	if ev.progress.bulky {
		ev.progress.bulky = false
		b.give(ev.size)
	}
}
