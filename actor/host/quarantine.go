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

// strikeFailures panics or timeouts within failureSpan count as one strike.
const (
	strikeFailures = 5
	failureSpan    = time.Minute
)

// Limits on tracked objects. An evicted quarantine is read from the state store again, and an
// evicted failure count restarts at zero.
const (
	maxQuarantines = 16 << 10
	maxFailing     = 16 << 10
)

// QuarantineError rejects a request to an object that fails repeatedly or is suspected of crashing
// its previous owners.
type QuarantineError struct {
	Wait time.Duration // remaining time in quarantine
}

// Error implements error.
func (e *QuarantineError) Error() string {
	return fmt.Sprintf("actor: the object is quarantined for another %v", e.Wait.Round(time.Second))
}

// Unwrap returns actor.ErrOverloaded, which makes the error a rejection.
func (e *QuarantineError) Unwrap() error { return actor.ErrOverloaded }

// Tracker caches the quarantines of a node and counts recent failures. It is safe for concurrent
// use.
type quarantines struct {
	// Fixed.
	store     *store.Store
	committer *committer
	owned     func() []uint32 // the shards of this node

	some  atomic.Bool // until may have entries; keeps the common case lock-free
	crowd crowd

	mu      sync.Mutex // guards the following fields
	until   map[actor.ID]time.Time
	failing map[actor.ID]*failures
}

// failureRing holds the times of an object's latest failures.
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

// Remaining returns the time left in the object's cached quarantine, or 0.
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

// Count returns the number of cached quarantines that have not expired.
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

// Forget drops the object's cached quarantine and its failure count.
func (q *quarantines) forget(object actor.ID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.until, object)
	delete(q.failing, object)
}

// RecordFailure counts a panic or timeout, and reports whether it results in a strike.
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

// makeRoom deletes an arbitrary entry if the map is full.
func makeRoom[V any](m map[actor.ID]V, most int) {
	if len(m) < most {
		return
	}
	for object := range m {
		delete(m, object)
		return
	}
}

// List reads the quarantined and damaged objects of the owned shards. Classes are given by ID name.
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

// Quarantined returns the quarantined and damaged objects of the owned shards.
func (h *Host) Quarantined() ([]record.QuarantinedObject, error) {
	all, err := h.quarantines.stored(time.Now())
	for i := range all {
		all[i].Class = h.classes.nameOf(all[i].Class)
	}
	return all, err
}
