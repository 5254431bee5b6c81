package spec

import "fmt"

// Bounds of the machine.
const (
	maxOwnerships = 2
	maxProposals  = 3 // of an ownership
)

// FenceRules are those by which an entry takes effect. The zero value has all; each field leaves one out.
type FenceRules struct {
	AnyNumber    bool // whatever its place among the proposals of its ownership
	AnyOwnership bool // whatever ownership has been opened since
	GoOn         bool // an owner proposes more after it has learned that a proposal was lost
}

// owner is a replica that takes itself for the owner. It works on what it has proposed, and does not wait for it.
type owner struct {
	opened   bool
	proposed int8 // n of its last proposal
	lost     bool // it knows that one was turned down
}

// Fence is a state of the machine: what two owners have proposed, one after the other, and what took effect. The second
// may open while proposals of the first are on their way into the log.
type Fence struct {
	owners  [maxOwnerships]owner
	waiting [maxOwnerships][maxProposals]bool // proposals that may still get into the log
	current int8                              // ownership that was opened last; 0 = none
	applied int8                              // n of the last entry that took effect under it
	done    [maxOwnerships]int8               // how many entries of each took effect
}

// Next returns what can happen in a state.
func (r FenceRules) Next(s Fence) (steps []Step[Fence]) {
	add := func(e Event, to Fence, wrong string) { steps = append(steps, Step[Fence]{e, to, wrong}) }
	for i := range int8(maxOwnerships) {
		o := s.owners[i]
		if !o.opened && s.current == i {
			opened := s
			opened.owners[i].opened, opened.current, opened.applied = true, i+1, 0
			add(event("ownership %d is opened", i+1), opened, "")
		}
		if o.opened && o.proposed < maxProposals && (!o.lost || r.GoOn) {
			proposed := s
			proposed.owners[i].proposed++
			turnedDown := proposed
			proposed.waiting[i][o.proposed] = true
			add(event("%d proposes entry %d", i+1, o.proposed+1), proposed, "")
			// The library does that after a transfer that failed, and takes the next proposal of the same term. The owner
			// learns of it later.
			add(event("entry %d of %d is turned down", o.proposed+1, i+1), turnedDown, "")
		}
		if o.opened && !o.lost && s.missing(i) {
			learned := s
			learned.owners[i].lost = true
			add(event("%d learns that an entry was turned down", i+1), learned, "")
		}
		for n := range int8(maxProposals) {
			if s.waiting[i][n] && !earlier(s.waiting[i], n) {
				r.apply(s, i, n, add)
			}
		}
	}
	return steps
}

// missing reports whether an owner has proposed something that neither waits nor took effect.
func (s *Fence) missing(i int8) bool {
	waiting := int8(0)
	for _, w := range s.waiting[i] {
		if w {
			waiting++
		}
	}
	return s.done[i]+waiting < s.owners[i].proposed
}

// earlier reports whether a proposal before n still waits: the log keeps their order.
func earlier(waiting [maxProposals]bool, n int8) bool {
	for _, w := range waiting[:n] {
		if w {
			return true
		}
	}
	return false
}

// apply has an entry come out of the log, on every replica alike.
func (r FenceRules) apply(s Fence, i, n int8, add func(Event, Fence, string)) {
	s.waiting[i][n] = false
	if s.current != i+1 && !r.AnyOwnership || n != s.applied && !r.AnyNumber && s.current == i+1 {
		add(event("entry %d of %d comes out of the log and has no effect", n+1, i+1), s, "")
		return
	}
	wrong := ""
	if s.current != i+1 {
		wrong = fmt.Sprintf("a write of ownership %d takes effect under ownership %d, which does not know it", i+1, s.current)
	} else if s.done[i] != n {
		wrong = fmt.Sprintf("write %d of ownership %d takes effect on top of one that is lost", n+1, i+1)
	}
	s.done[i]++
	s.applied = n + 1
	add(event("entry %d of %d comes out of the log and takes effect", n+1, i+1), s, wrong)
}
