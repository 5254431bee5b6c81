package activity

import (
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// maxEvents is the number of events that a node retains.
const maxEvents = 512

// Kinds of events.
const (
	OwnershipAcquired = "ownership_acquired" // Detail is the cause: elected, handed_over, reopened or split
	OwnershipEnded    = "ownership_ended"    // Detail is the cause
	RebalanceStep     = "rebalance_step"     // the node, as control leader, completed the step in Detail
)

// Event is a change of a shard's owner or replicas.
type Event struct {
	Number uint64            `json:"number"` // counts from 1 in each run of the node
	Time   time.Time         `json:"time"`
	Kind   string            `json:"kind"`
	Shard  placement.ShardID `json:"shard"`
	Detail string            `json:"detail,omitempty"`
}

// ObserveCluster adds the recording of events to the callbacks in e, which must not be nil.
func (s *Service) ObserveCluster(e *cluster.Events) {
	before := *e
	record := func(kind string, shard placement.ShardID, detail string) {
		s.events.add(Event{Time: time.Now().UTC(), Kind: kind, Shard: shard, Detail: detail})
	}
	e.OwnershipBegan = func(shard placement.ShardID, cause group.OwnershipStartCause) {
		before.OwnershipBegan(shard, cause)
		record(OwnershipAcquired, shard, cause.String())
	}
	e.OwnershipEnded = func(shard placement.ShardID, cause group.OwnershipEndCause) {
		before.OwnershipEnded(shard, cause)
		record(OwnershipEnded, shard, cause.String())
	}
	e.ShardStepped = func(shard placement.ShardID, step placement.StepKind, err error) {
		before.ShardStepped(shard, step, err)
		if err == nil {
			record(RebalanceStep, shard, step.String())
		}
	}
}

// eventsSince returns the retained events that are not older than from, oldest first.
func (s *Service) eventsSince(from time.Time) []Event {
	all, first := s.events.after(0)
	recent := all[:0]
	for i, e := range all {
		if e.Number = first + uint64(i); !e.Time.Before(from) {
			recent = append(recent, e)
		}
	}
	return recent
}
