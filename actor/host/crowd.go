package host

import (
	"maps"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// An overloaded node marks many handlers before it loses its shards, so many simultaneous marks
// point to the node and not to the objects.

const (
	// maxIsolatedMarks is the most simultaneous marks that still count as strikes.
	maxIsolatedMarks = 2
	// markWindow is the period within which marks count as simultaneous.
	markWindow = 10 * time.Second
)

// recentMarks holds the objects on which a previous owner's mark was found within markWindow.
type recentMarks struct {
	mu    sync.Mutex // guards found
	found map[actor.ID]time.Time
}

// add records a mark and returns a copy of the set, which is capped at maxIsolatedMarks+1.
func (c *recentMarks) add(object actor.ID, now time.Time) map[actor.ID]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.found, func(_ actor.ID, at time.Time) bool { return now.Sub(at) >= markWindow })
	if len(c.found) <= maxIsolatedMarks {
		c.found[object] = now
	}
	return maps.Clone(c.found)
}

// ManyMarks records that a previous owner left a mark on object. It reports whether many objects
// are marked, counting recent finds and the marks stored in the owned shards.
func (t *Tracker) ManyMarks(object actor.ID, now time.Time) (bool, error) {
	marked := t.marks.add(object, now)
	for _, shard := range t.owned() {
		if len(marked) > maxIsolatedMarks {
			break
		}
		err := t.store.QuarantineStates(shard, func(id actor.ID, p record.QuarantineState) bool {
			if ownership, err := t.committer.Ownership(id); err == nil && p.HasStaleMark(ownership) {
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
