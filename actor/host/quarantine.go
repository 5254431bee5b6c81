package host

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Panics and time-outs of an object that are a strike: so many within that time.
const (
	strikeFailures = 5
	failureSpan    = time.Minute
)

// Bounds of what a host remembers of objects that fail. Whatever is dropped beyond
// them is looked up again (quarantines) or starts from nothing (failures).
const (
	maxQuarantines = 16 << 10
	maxFailing     = 16 << 10
)

// QuarantineError refuses an object that may have ended the processes of earlier
// owners, or fails again and again. It is an ErrOverloaded: nothing ran.
type QuarantineError struct {
	Wait time.Duration // after which it is admitted again
}

// Error says for how long.
func (e *QuarantineError) Error() string {
	return fmt.Sprintf("actor: the object is quarantined for another %v", e.Wait.Round(time.Second))
}

// Unwrap makes it a refusal.
func (e *QuarantineError) Unwrap() error { return actor.ErrOverloaded }

// quarantines spares objects that are refused an activation, counts failures, and judges
// what earlier owners left behind. What matters for long is in the Store.
type quarantines struct {
	// Fixed.
	store     *store.Store
	committer *committer
	owned     func() []uint32 // the shards of this node

	some  atomic.Bool // until may have an entry; most nodes never look further
	crowd crowd

	mu      sync.Mutex // guards the following fields
	until   map[actor.ID]time.Time
	failing map[actor.ID]*failures
}

// failures are the last panics and time-outs of an object, as a ring.
type failures struct {
	at   [strikeFailures]time.Time
	next int
}

func newQuarantines(store *store.Store, committer *committer, owned func() []uint32) *quarantines {
	return &quarantines{
		store: store, committer: committer, owned: owned, crowd: crowd{found: make(map[actor.ID]time.Time)},
		until: make(map[actor.ID]time.Time), failing: make(map[actor.ID]*failures),
	}
}

func (q *quarantines) add(object actor.ID, until time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	makeRoom(q.until, maxQuarantines)
	q.until[object] = until
	q.some.Store(true)
}

// check returns a QuarantineError if the object is known to be refused.
func (q *quarantines) check(object actor.ID) error {
	if !q.some.Load() {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	until, ok := q.until[object]
	if !ok {
		return nil
	}
	if wait := time.Until(until); wait > 0 {
		return &QuarantineError{Wait: wait}
	}
	delete(q.until, object)
	q.some.Store(len(q.until) > 0)
	return nil
}

// count returns how many objects are known to be refused.
func (q *quarantines) count(now time.Time) (n int) {
	if !q.some.Load() {
		return 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, until := range q.until {
		if until.After(now) {
			n++
		}
	}
	return n
}

// forget drops all that is remembered of an object.
func (q *quarantines) forget(object actor.ID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.until, object)
	delete(q.failing, object)
}

// failed notes a failure and reports whether there were enough of them for a strike.
func (q *quarantines) failed(object actor.ID, now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	f := q.failing[object]
	if f == nil {
		makeRoom(q.failing, maxFailing)
		f = new(failures)
		q.failing[object] = f
	}
	f.at[f.next] = now
	f.next = (f.next + 1) % strikeFailures
	if oldest := f.at[f.next]; oldest.IsZero() || now.Sub(oldest) >= failureSpan {
		return false
	}
	delete(q.failing, object)
	return true
}

// makeRoom drops any one entry of a map that is full.
func makeRoom[V any](m map[actor.ID]V, most int) {
	if len(m) < most {
		return
	}
	for object := range m {
		delete(m, object)
		return
	}
}

// stored returns the objects of this node's shards that are refused now, with the names
// from which the IDs of their classes derive.
func (q *quarantines) stored(now time.Time) (all []record.QuarantinedObject, err error) {
	for _, shard := range q.owned() {
		err := q.store.QuarantineStates(shard, func(object actor.ID, p record.QuarantineState) bool {
			if wait, refused := p.Remaining(now); refused {
				all = append(all, record.QuarantinedObject{
					Class: p.Class, ID: object, Name: p.Name, Strikes: int(p.Strikes), Until: now.Add(wait),
				})
			}
			return true
		})
		if err == nil {
			err = q.store.DamagedObjects(shard, func(object actor.ID, mark store.DamageMark) {
				if mark.Class != "" {
					all = append(all, record.QuarantinedObject{Class: mark.Class, ID: object, Name: mark.Name, Damaged: true})
				}
			})
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Quarantined returns the objects of this node's shards that are refused now, with the
// names by which their classes are reached.
func (h *Host) Quarantined() ([]record.QuarantinedObject, error) {
	all, err := h.quarantines.stored(time.Now())
	for i := range all {
		all[i].Class = h.classes.nameOf(all[i].Class)
	}
	return all, err
}
