package spec

import (
	"fmt"
	"slices"
)

// Size of the model.
const (
	maxOwnerships = 2
	maxProposals  = 3 // per epoch
)

// FenceRules selects a variant of the fence model. The zero value enforces all rules.
type FenceRules struct {
	IgnoreSequence bool // ignore the sequence number
	IgnoreEpoch    bool // ignore the epoch
	KeepProposing  bool // keep proposing after learning of a rejection
}

// ownerState is a replica that believes it owns the shard. It pipelines its proposals.
type ownerState struct {
	opened   bool
	proposed int8 // last sequence number proposed
	lost     bool // it has learned of a rejection
}

// FenceState is a state of the fence model, which has two successive owners. The second may open
// its epoch while proposals of the first are in flight.
type FenceState struct {
	owners  [maxOwnerships]ownerState
	waiting [maxOwnerships][maxProposals]bool // proposals in flight
	current int8                              // latest epoch, or 0
	applied int8                              // last sequence number applied in that epoch
	done    [maxOwnerships]int8               // entries applied per epoch
}

// Next returns the transitions from s.
func (r FenceRules) Next(s FenceState) (steps []Transition[FenceState]) {
	add := func(e TransitionLabel, to FenceState, violation string) {
		steps = append(steps, Transition[FenceState]{e, to, violation})
	}
	for i := range int8(maxOwnerships) {
		o := s.owners[i]
		if !o.opened && s.current == i {
			opened := s
			opened.owners[i].opened, opened.current, opened.applied = true, i+1, 0
			add(event("ownership %d is opened", i+1), opened, "")
		}
		if o.opened && o.proposed < maxProposals && (!o.lost || r.KeepProposing) {
			proposed := s
			proposed.owners[i].proposed++
			rejected := proposed
			proposed.waiting[i][o.proposed] = true
			add(event("%d proposes entry %d", i+1, o.proposed+1), proposed, "")
			// Raft rejects entries during a leadership transfer, which may later fail. The owner
			// learns of the rejection asynchronously.
			add(event("entry %d of %d is rejected", o.proposed+1, i+1), rejected, "")
		}
		if o.opened && !o.lost && s.missing(i) {
			learned := s
			learned.owners[i].lost = true
			add(event("%d learns that an entry was rejected", i+1), learned, "")
		}
		for n := range int8(maxProposals) {
			if s.waiting[i][n] && !earlier(s.waiting[i], n) {
				r.apply(s, i, n, add)
			}
		}
	}
	return steps
}

// missing reports whether a proposal of owner i is neither in flight nor applied.
func (s *FenceState) missing(i int8) bool {
	waiting := int8(0)
	for _, w := range s.waiting[i] {
		if w {
			waiting++
		}
	}
	return s.done[i]+waiting < s.owners[i].proposed
}

// earlier reports whether a proposal before n is still in flight. The log preserves their order.
func earlier(waiting [maxProposals]bool, n int8) bool {
	return slices.Contains(waiting[:n], true)
}

// apply checks a committed entry against the fence.
func (r FenceRules) apply(s FenceState, i, n int8, add func(TransitionLabel, FenceState, string)) {
	s.waiting[i][n] = false
	if s.current != i+1 && !r.IgnoreEpoch || n != s.applied && !r.IgnoreSequence && s.current == i+1 {
		add(event("entry %d of %d commits and is fenced off", n+1, i+1), s, "")
		return
	}
	violation := ""
	if s.current != i+1 {
		violation = fmt.Sprintf("a write of epoch %d is applied in epoch %d", i+1, s.current)
	} else if s.done[i] != n {
		violation = fmt.Sprintf("write %d of epoch %d is applied after a lost write", n+1, i+1)
	}
	s.done[i]++
	s.applied = n + 1
	add(event("entry %d of %d commits and is applied", n+1, i+1), s, violation)
}
