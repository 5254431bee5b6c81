package host

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// countingCommitter counts batches and never completes them.
type countingCommitter struct {
	Committer

	taken int
}

func (c *countingCommitter) Commit(actor.ID, uint64, []byte, func(error)) { c.taken++ }

// The watchdog can fire after its activation has ended. A write at that point could overwrite the
// next activation's state.
func TestLateWatchdogStoresNothing(t *testing.T) {
	commits := new(countingCommitter)
	h := &Host{
		runners:   newRunnerPool(nil),
		conns:     newConnCache(membudget.New(1)),
		committer: &batchCommitter{Committer: commits},
	}
	act := newActivation(h, record.Target{}, &registry.Class{}, 1)
	act.crashes.load(record.QuarantineState{}, record.QuarantineState{Strikes: 1}) // not saved yet
	act.closeLocked()
	act.onWatchdog()
	if commits.taken != 0 || act.lifecycle.holds != 0 {
		t.Errorf("%d batches are stored after the end, and %d hold the activation, want none", commits.taken, act.lifecycle.holds)
	}
}

// An invocation is rejected only if it certainly had no effect.
func TestInvocationOutcome(t *testing.T) {
	fault := errors.New("a fault")
	lostThird := commitFailure{cause: actor.ErrRejected, batch: 3}
	for name, tt := range map[string]*struct {
		inv   invocation
		cause error
		lost  commitFailure
		want  error
	}{
		"nothing was written":              {invocation{}, fault, commitFailure{}, actor.ErrRejected},
		"the cause says that nothing ran":  {invocation{}, actor.ErrNotOwner, commitFailure{}, actor.ErrNotOwner},
		"a batch is in flight":             {invocation{firstBatch: 2}, fault, commitFailure{}, actor.ErrOutcomeUnknown},
		"all its batches are lost":         {invocation{firstBatch: 3}, fault, lostThird, actor.ErrRejected},
		"a batch before the loss is there": {invocation{firstBatch: 2}, fault, lostThird, actor.ErrOutcomeUnknown},
		"something left":                   {invocation{escaped: true}, actor.ErrNotOwner, commitFailure{}, actor.ErrOutcomeUnknown},
	} {
		if got := tt.inv.outcome(tt.cause, tt.lost); !errors.Is(got, tt.want) {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func TestLifecycleSettlesWithoutHolds(t *testing.T) {
	l := newLifecycle()
	l.hold()
	if l.settle(true) {
		t.Error("a life is settled before its end")
	}
	l.become(activationEnded)
	l.successors = []*event{{}}
	if l.settle(true) {
		t.Error("a life is settled that is held")
	}
	l.release()
	if l.settle(false) {
		t.Error("a life is settled while an output waits")
	}
	for range 2 { // the second time changes nothing
		if !l.settle(true) {
			t.Error("a life is not settled in the end")
		}
	}
	<-l.done
	<-l.settled
	if !l.remove() || l.remove() {
		t.Error("an activation is not removed exactly once")
	}
	if len(l.takeSuccessors()) != 1 || len(l.takeSuccessors()) != 0 {
		t.Error("events are not handed over exactly once")
	}
}

// The test applies random operations to the list and to a slice, and compares the two. The
// operations include removal during iteration.
func TestOpenEventsBehaveLikeASlice(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var open unfinishedEventList
	var model []*event
	for step := range 2000 {
		switch rng.IntN(5) {
		case 0, 1, 2:
			ev := new(event)
			open.add(ev)
			model = append(model, ev)
		case 3:
			if len(model) > 0 {
				i := rng.IntN(len(model))
				open.remove(model[i])
				open.remove(model[i]) // a no-op
				model = slices.Delete(model, i, i+1)
			}
		case 4:
			for ev := range open.all() {
				if rng.IntN(2) == 0 {
					open.remove(ev)
					model = slices.DeleteFunc(model, func(other *event) bool { return other == ev })
				}
			}
		}
		if got := slices.Collect(open.all()); !slices.Equal(got, model) || open.empty() != (len(model) == 0) {
			t.Fatalf("step %d: %d events are open, want %d in the order in which they began", step, len(got), len(model))
		}
	}
}
