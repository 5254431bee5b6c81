package cluster

import (
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// Events holds callbacks for metrics and ownership tracking. Any of them may be nil. The rules for
// the callbacks in group.Events apply to all.
type Events struct {
	group.Events

	// LogStored reports a durable write of Raft entries. latency includes queueing and the sync.
	LogStored func(entries, bytes int, latency time.Duration)
	// SnapshotSent reports the result of sending a snapshot to a follower and restoring it there.
	SnapshotSent func(shard placement.ShardID, bytes int64, latency time.Duration, err error)
	// ShardStepped reports a rebalancing step that this node requested as control leader.
	ShardStepped func(shard placement.ShardID, step placement.StepKind, err error)
	// StorageFull reports that the node started or stopped rejecting writes for lack of disk space.
	StorageFull func(full bool, freeBytes uint64)
}

// withDefaults replaces nil callbacks with no-ops.
func (e Events) withDefaults() Events {
	e.Events = e.Events.WithDefaults()
	if e.LogStored == nil {
		e.LogStored = func(int, int, time.Duration) {}
	}
	if e.SnapshotSent == nil {
		e.SnapshotSent = func(placement.ShardID, int64, time.Duration, error) {}
	}
	if e.ShardStepped == nil {
		e.ShardStepped = func(placement.ShardID, placement.StepKind, error) {}
	}
	if e.StorageFull == nil {
		e.StorageFull = func(bool, uint64) {}
	}
	return e
}
