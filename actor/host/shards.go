package host

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
)

// Shards is what a cluster tells a host of the shards of its node: which the node owns, and
// which it is about to give away. A host owns none until SetOwnership says so.
type Shards struct {
	// Fixed.
	of          func(actor.ID) uint32
	activations *activations
	alarms      *timetable
	keys        *timetable // of the expiries of request keys
	gateways    *gateways
	untold      *untoldCloses
	fault       fault.Set // empty, but for tests

	doors doors
}

// SetOwnership learns under which number this node owns a shard now; 0 = not
// any more. Activations under an older number are lost.
func (s *Shards) SetOwnership(shard uint32, ownership uint64) {
	for _, act := range s.activations.ofShard(shard) {
		if act.ownership != ownership {
			act.lose(actor.ErrNotOwner, 0)
		}
	}
	s.activations.forgetHibernated(shard) // when none of the old ones can be evicted any more
	s.doors.open(shard)
	s.alarms.own(shard, ownership != 0)
	s.keys.own(shard, ownership != 0)
	of := func(object actor.ID) bool { return s.of(object) == shard }
	if ownership == 0 {
		s.untold.forget(of)
	}
	s.gateways.tellEnded(of)
}

// AlarmSet learns that the Store has applied a batch that sets an alarm. It does not block.
func (s *Shards) AlarmSet(shard uint32, due int64) { s.alarms.set(shard, due) }

// Yield is called before this node gives a shard to another by its own choice:
// the handlers that run have done nothing wrong, so the next owner shall not find
// their marks. Those that are stuck keep theirs. It does not wait: what it
// proposes comes before the end of the ownership.
func (s *Shards) Yield(shard uint32) {
	for _, act := range s.activations.ofShard(shard) {
		act.suspect(func(s *suspicion) { s.yield(act.gate.stuck) })
	}
}
