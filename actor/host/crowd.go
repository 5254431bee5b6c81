package host

import (
	"maps"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Where a node is slow all handlers are, and all are marked when it loses its shards.
// So what marks prove depends on how many there are.

const (
	// crowdMarks is how many handlers may have been marked when owners were lost for
	// each to be suspected alone. With more it is rather the node that was slow.
	crowdMarks = 2
	// crowdSpan is within which time marks that are found belong together.
	crowdSpan = 10 * time.Second
)

// crowd is the objects at which marks of lost owners were found lately.
type crowd struct {
	mu    sync.Mutex // guards found
	found map[actor.ID]time.Time
}

// add notes that a mark was found, and returns all objects of late. More than matter
// are not kept.
func (c *crowd) add(object actor.ID, now time.Time) map[actor.ID]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.found, func(_ actor.ID, at time.Time) bool { return now.Sub(at) >= crowdSpan })
	if len(c.found) <= crowdMarks {
		c.found[object] = now
	}
	return maps.Clone(c.found)
}

// crowded reports whether the mark of a lost owner, which was found at an object, is
// one of many: of those found lately, and of those that wait in this node's shards.
func (q *quarantines) crowded(object actor.ID, now time.Time) (bool, error) {
	marked := q.crowd.add(object, now)
	for _, shard := range q.owned() {
		if len(marked) > crowdMarks {
			break
		}
		err := q.store.QuarantineStates(shard, func(id actor.ID, p record.QuarantineState) bool {
			if ownership, err := q.committer.Ownership(id); err == nil && p.HasStaleMark(ownership) {
				marked[id] = now
			}
			return len(marked) <= crowdMarks
		})
		if err != nil {
			return false, err
		}
	}
	return len(marked) > crowdMarks, nil
}
