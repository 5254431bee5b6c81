package group

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

// Events holds optional callbacks for a node's replicas. They run on the replica's own goroutines
// and must not block or call methods of the node. As exceptions, OwnershipChanged, BeforeHandover
// and DrainShard may call the node, and DrainShard may block.
type Events struct {
	// OwnershipChanged is called with the new epoch when this node becomes the owner. It is called
	// with 0 once the epoch has ended and all its proposals are resolved. Calls for one shard are
	// serialized.
	OwnershipChanged func(shard placement.ShardID, epoch uint64)
	// OwnershipBegan reports why an epoch began, just after OwnershipChanged was called with it.
	OwnershipBegan func(shard placement.ShardID, cause OwnershipStartCause)
	// OwnershipEnded reports why an epoch ended, just before OwnershipChanged is called with 0.
	OwnershipEnded func(shard placement.ShardID, cause OwnershipEndCause)
	// DrainShard is called before a handover or a split, while this node still owns the shard. It must return
	// when running requests have finished or ctx is done. HandoverDone is called afterwards, even
	// if the handover fails. Handovers of one shard do not overlap.
	DrainShard   func(ctx context.Context, shard placement.ShardID)
	HandoverDone func(shard placement.ShardID)
	// BeforeHandover is called just before a handover ends the epoch. Batches proposed before it
	// returns are committed before the transfer.
	BeforeHandover func(shard placement.ShardID)
	// LeadershipChanged reports that this node gained or lost Raft leadership.
	LeadershipChanged func(shard placement.ShardID, leader bool)
	// LeaderElected reports that the replica has learned of a new leader, which may be itself. The
	// leader becomes the owner one commit later.
	LeaderElected func(shard placement.ShardID)
	// EntryResolved reports the outcome of an entry: nil, ErrRejected or ErrUnknown. latency is
	// measured from its submission to Raft.
	EntryResolved func(shard placement.ShardID, batches, batchBytes int, latency time.Duration, err error)
	// EntryApplied reports each entry that a replica has applied, in log order and before the entry is
	// acknowledged. The entry's batches are valid only during the call.
	EntryApplied func(shard placement.ShardID, e AppliedEntry)
	// SnapshotTaken reports an attempt to sync a shard's state up to index and truncate its log.
	SnapshotTaken func(shard placement.ShardID, index uint64, latency time.Duration, err error)
	// SnapshotInstalled reports an attempt to restore a received snapshot. The latency does not
	// include the time spent receiving it.
	SnapshotInstalled func(shard placement.ShardID, bytes int64, latency time.Duration, err error)
	// Covered reports the objects that a replica covers: when it opens, and after each split that it applies
	// or receives with a snapshot. It precedes every epoch with that coverage.
	Covered func(placement.Coverage)
	// ReplicaStopped reports that a replica stopped because it could not apply an entry or a
	// snapshot.
	ReplicaStopped func(shard placement.ShardID, err error)
}

// AppliedEntry is a committed log entry. All replicas report the same Index, Time and Batches.
type AppliedEntry struct {
	Index uint64
	// Previous is the index of the entry that the state contained before. Indexes are not
	// consecutive. After a restart, the last entry that the state already contains is reported again,
	// without batches and with Previous set to 0.
	Previous uint64
	Time     time.Time // when the leader appended the entry, by the leader's clock
	Batches  [][]byte  // empty if the entry changes no data
	// Child is the shard that the entry has split off, or 0. Its log continues from Index.
	Child placement.ShardID
}

// OwnershipStartCause is the reason why an ownership began.
type OwnershipStartCause uint8

// Causes for the start of an ownership.
const (
	StartElected    OwnershipStartCause = iota // the shard had no leader, and this replica won the election
	StartHandedOver                            // the previous leader chose this replica as its successor
	StartReopened                              // this replica is still the leader, after a failed entry or handover
	StartSplit                                 // this node has just split the shard, or split it off
)

// String returns the name of the cause in the admin API.
func (c OwnershipStartCause) String() string {
	return [...]string{"elected", "handed_over", "reopened", "split"}[c]
}

// OwnershipEndCause is the reason why an ownership ended.
type OwnershipEndCause uint8

// Causes for the end of an ownership.
const (
	EndHandedOver     OwnershipEndCause = iota // drain or rebalance
	EndLostLeadership                          // another leader was elected, or the quorum was lost
	EndNotApplied                              // an entry failed; a new epoch usually follows
	EndStopped                                 // the state machine failed
	EndClosed                                  // the node is stopping, or the replica was removed
	EndSplit                                   // the shard is being split
)

// String returns the metric label of the cause.
func (e OwnershipEndCause) String() string {
	return [...]string{"handed_over", "leadership_lost", "not_applied", "replica_stopped", "closed", "split"}[e]
}

// EndCauses returns all causes.
func EndCauses() []OwnershipEndCause {
	return []OwnershipEndCause{EndHandedOver, EndLostLeadership, EndNotApplied, EndStopped, EndClosed, EndSplit}
}

// WithDefaults returns e with every nil callback except EntryApplied replaced by a no-op.
func (e Events) WithDefaults() Events {
	if e.OwnershipChanged == nil {
		e.OwnershipChanged = func(placement.ShardID, uint64) {}
	}
	if e.OwnershipBegan == nil {
		e.OwnershipBegan = func(placement.ShardID, OwnershipStartCause) {}
	}
	if e.OwnershipEnded == nil {
		e.OwnershipEnded = func(placement.ShardID, OwnershipEndCause) {}
	}
	if e.DrainShard == nil {
		e.DrainShard = func(context.Context, placement.ShardID) {}
	}
	if e.HandoverDone == nil {
		e.HandoverDone = func(placement.ShardID) {}
	}
	if e.BeforeHandover == nil {
		e.BeforeHandover = func(placement.ShardID) {}
	}
	if e.LeadershipChanged == nil {
		e.LeadershipChanged = func(placement.ShardID, bool) {}
	}
	if e.LeaderElected == nil {
		e.LeaderElected = func(placement.ShardID) {}
	}
	if e.EntryResolved == nil {
		e.EntryResolved = func(placement.ShardID, int, int, time.Duration, error) {}
	}
	if e.SnapshotTaken == nil {
		e.SnapshotTaken = func(placement.ShardID, uint64, time.Duration, error) {}
	}
	if e.SnapshotInstalled == nil {
		e.SnapshotInstalled = func(placement.ShardID, int64, time.Duration, error) {}
	}
	if e.Covered == nil {
		e.Covered = func(placement.Coverage) {}
	}
	if e.ReplicaStopped == nil {
		e.ReplicaStopped = func(placement.ShardID, error) {}
	}
	return e
}
