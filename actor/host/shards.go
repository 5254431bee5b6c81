package host

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/gateways"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
)

// Shards receives ownership changes and handover requests from the cluster.
type Shards struct {
	// Immutable.
	shardOf     func(actor.ID) uint32
	activations *activationTable
	alarms      *schedule.Timer
	keys        *schedule.Timer // expiry of idempotency keys
	gateways    *gateways.Registry
	undelivered *undeliveredCloses
	fault       fault.Set // empty except in tests

	barriers handoverBarriers
}

// SetOwnership sets the ownership epoch of a shard; 0 means not owned. Activations of other epochs
// are fenced.
func (s *Shards) SetOwnership(shard uint32, ownership uint64) {
	for _, act := range s.activations.ofShard(shard) {
		if act.ownership != ownership {
			act.fence(actor.ErrNotOwner, 0)
		}
	}
	s.activations.forgetHibernated(shard) // after fencing, so that no eviction adds to the set
	s.barriers.open(shard)
	s.alarms.SetOwned(shard, ownership != 0)
	s.keys.SetOwned(shard, ownership != 0)
	of := func(object actor.ID) bool { return s.shardOf(object) == shard }
	if ownership == 0 {
		s.undelivered.forget(of)
	}
	s.gateways.OwnershipEnded(of)
}

// AlarmSet reports that the state store has applied an alarm due at that Unix millisecond. It does
// not block.
func (s *Shards) AlarmSet(shard uint32, due int64) { s.alarms.Schedule(shard, due) }

// Yield removes the crash marks of running handlers just before a planned handover, so that the
// next owner counts no strikes. Stuck handlers keep theirs. It does not wait for the commits, which
// precede the handover in the log.
func (s *Shards) Yield(shard uint32) {
	for _, act := range s.activations.ofShard(shard) {
		act.updateQuarantineState(func(s *crashTracker) { s.yield(act.gate.stuck) })
	}
}
