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
type Tracker struct {
	// Immutable.
	store     *store.Store
	committer *batchCommitter
	owned     func() []uint32 // the shards of this node

	nonEmpty atomic.Bool // until may have entries; keeps the common case lock-free
	marks    recentMarks

	mu      sync.Mutex // guards the following fields
	until   map[actor.ID]time.Time
	failing map[actor.ID]*failureRing
}

// failureRing holds the times of an object's latest failures.
type failureRing struct {
	at   [strikeFailures]time.Time
	next int
}

func newQuarantines(store *store.Store, committer *batchCommitter, owned func() []uint32) *Tracker {
	return &Tracker{
		store: store, committer: committer, owned: owned, marks: recentMarks{found: make(map[actor.ID]time.Time)},
		until: make(map[actor.ID]time.Time), failing: make(map[actor.ID]*failureRing),
	}
}

func (t *Tracker) Add(object actor.ID, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	makeRoom(t.until, maxQuarantines)
	t.until[object] = until
	t.nonEmpty.Store(true)
}

// Remaining returns the time left in the object's cached quarantine, or 0.
func (t *Tracker) check(object actor.ID) error {
	if !t.nonEmpty.Load() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	until, ok := t.until[object]
	if !ok {
		return nil
	}
	if wait := time.Until(until); wait > 0 {
		return &QuarantineError{Wait: wait}
	}
	delete(t.until, object)
	t.nonEmpty.Store(len(t.until) > 0)
	return nil
}

// Count returns the number of cached quarantines that have not expired.
func (t *Tracker) Count(now time.Time) (n int) {
	if !t.nonEmpty.Load() {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, until := range t.until {
		if until.After(now) {
			n++
		}
	}
	return n
}

// Forget drops the object's cached quarantine and its failure count.
func (t *Tracker) Forget(object actor.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.until, object)
	delete(t.failing, object)
}

// RecordFailure counts a panic or timeout, and reports whether it results in a strike.
func (t *Tracker) RecordFailure(object actor.ID, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.failing[object]
	if f == nil {
		makeRoom(t.failing, maxFailing)
		f = new(failureRing)
		t.failing[object] = f
	}
	f.at[f.next] = now
	f.next = (f.next + 1) % strikeFailures
	if oldest := f.at[f.next]; oldest.IsZero() || now.Sub(oldest) >= failureSpan {
		return false
	}
	delete(t.failing, object)
	return true
}

// makeRoom deletes an arbitrary entry if the map is full.
func makeRoom[V any](m map[actor.ID]V, limit int) {
	if len(m) < limit {
		return
	}
	for object := range m {
		delete(m, object)
		return
	}
}

// List reads the quarantined and damaged objects of the owned shards. Classes are given by ID name.
func (t *Tracker) List(now time.Time) (all []record.QuarantinedObject, err error) {
	for _, shard := range t.owned() {
		err := t.store.QuarantineStates(shard, func(object actor.ID, p record.QuarantineState) bool {
			if wait, rejected := p.Remaining(now); rejected {
				all = append(all, record.QuarantinedObject{
					Class: p.Class, ID: object, Name: p.Name, Strikes: int(p.Strikes), Until: now.Add(wait),
				})
			}
			return true
		})
		if err == nil {
			err = t.store.DamagedObjects(shard, func(object actor.ID, mark store.DamageMark) {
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
	all, err := h.quarantines.List(time.Now())
	for i := range all {
		all[i].Class = h.classes.nameOf(all[i].Class)
	}
	return all, err
}
