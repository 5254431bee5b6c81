package host

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
)

// Shards receives ownership changes and handover requests from the cluster.
type Shards struct {
	// Fixed.
	of          func(actor.ID) uint32
	activations *activations
	alarms      *timetable
	keys        *timetable // expiry of idempotency keys
	gateways    *gateways
	untold      *untoldCloses
	fault       fault.Set // empty except in tests

	doors doors
}

// SetOwnership sets the ownership epoch of a shard; 0 means not owned. Activations of other epochs
// are fenced.
func (s *Shards) SetOwnership(shard uint32, ownership uint64) {
	for _, act := range s.activations.ofShard(shard) {
		if act.ownership != ownership {
			act.lose(actor.ErrNotOwner, 0)
		}
	}
	s.activations.forgetHibernated(shard) // after fencing, so that no eviction adds to the set
	s.doors.open(shard)
	s.alarms.own(shard, ownership != 0)
	s.keys.own(shard, ownership != 0)
	of := func(object actor.ID) bool { return s.of(object) == shard }
	if ownership == 0 {
		s.untold.forget(of)
	}
	s.gateways.tellEnded(of)
}

// AlarmSet reports that the state store has applied an alarm due at that Unix millisecond. It does
// not block.
func (s *Shards) AlarmSet(shard uint32, due int64) { s.alarms.set(shard, due) }

// Yield removes the crash marks of running handlers just before a planned handover, so that the
// next owner counts no strikes. Stuck handlers keep theirs. It does not wait for the commits, which
// precede the handover in the log.
func (s *Shards) Yield(shard uint32) {
	for _, act := range s.activations.ofShard(shard) {
		act.suspect(func(s *suspicion) { s.yield(act.gate.stuck) })
	}
}
