package quarantine

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// An object gets one strike when it panics or times out strikeFailures times within failureSpan.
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

// Tracker caches the quarantines of a node and counts recent failures. It is safe for concurrent
// use.
type Tracker struct {
	// Immutable.
	store     *store.Store
	ownership func(actor.ID) (uint64, error)
	owned     func() []uint32 // the shards of this node

	nonEmpty atomic.Bool // false only if the until map is empty, so that readers can usually skip the lock
	marks    recentCrashMarks

	mu      sync.Mutex // guards the following fields
	until   map[actor.ID]time.Time
	failing map[actor.ID]*failureRing
}

type failureRing struct {
	at   [strikeFailures]time.Time
	next int
}

// NewTracker returns an empty tracker. The ownership callback returns an object's ownership epoch.
// The owned callback lists this node's shards.
func NewTracker(store *store.Store, ownership func(actor.ID) (uint64, error), owned func() []uint32) *Tracker {
	return &Tracker{
		store: store, ownership: ownership, owned: owned, marks: recentCrashMarks{found: make(map[actor.ID]time.Time)},
		until: make(map[actor.ID]time.Time), failing: make(map[actor.ID]*failureRing),
	}
}

// Add caches a quarantine that lasts until the given time.
func (t *Tracker) Add(object actor.ID, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	makeRoom(t.until, maxQuarantines)
	t.until[object] = until
	t.nonEmpty.Store(true)
}

// Remaining returns the time left in the object's cached quarantine, or 0.
func (t *Tracker) Remaining(object actor.ID) time.Duration {
	if !t.nonEmpty.Load() {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	until, ok := t.until[object]
	if !ok {
		return 0
	}
	if wait := time.Until(until); wait > 0 {
		return wait
	}
	delete(t.until, object)
	t.nonEmpty.Store(len(t.until) > 0)
	return 0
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

func makeRoom[V any](m map[actor.ID]V, limit int) {
	if len(m) < limit {
		return
	}
	for object := range m {
		delete(m, object)
		return
	}
}

// List reads the quarantined and damaged objects of the owned shards. Class holds the class's IDName.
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

// On an overloaded node, many handlers run slowly and get crash marks. Many simultaneous marks
// therefore suggest that the node was at fault, not the objects.

const (
	// maxIsolatedMarks is the highest number of simultaneous crash marks that still count as strikes.
	maxIsolatedMarks = 2
	// markWindow is the period within which marks count as simultaneous.
	markWindow = 10 * time.Second
)

// recentCrashMarks holds the objects on which this node found a crash mark during the last markWindow.
type recentCrashMarks struct {
	mu    sync.Mutex // guards found
	found map[actor.ID]time.Time
}

// add records a mark and returns a copy of the set, which is capped at maxIsolatedMarks+1.
func (c *recentCrashMarks) add(object actor.ID, now time.Time) map[actor.ID]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.found, func(_ actor.ID, at time.Time) bool { return now.Sub(at) >= markWindow })
	if len(c.found) <= maxIsolatedMarks {
		c.found[object] = now
	}
	return maps.Clone(c.found)
}

// ManyMarks records that a previous owner left a crash mark on object. It reports whether more than
// maxIsolatedMarks objects are marked. It counts recently found marks and those still stored in the owned shards.
func (t *Tracker) ManyMarks(object actor.ID, now time.Time) (bool, error) {
	marked := t.marks.add(object, now)
	for _, shard := range t.owned() {
		if len(marked) > maxIsolatedMarks {
			break
		}
		err := t.store.QuarantineStates(shard, func(id actor.ID, p record.QuarantineState) bool {
			if ownership, err := t.ownership(id); err == nil && p.HasStaleMark(ownership) {
				marked[id] = now
			}
			return len(marked) <= maxIsolatedMarks
		})
		if err != nil {
			return false, err
		}
	}
	return len(marked) > maxIsolatedMarks, nil
}
