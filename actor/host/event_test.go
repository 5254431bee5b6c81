package host

import (
	"errors"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

// A caller is told of a refusal only if certainly nothing of its event took effect.
func TestTheFateOfAnEvent(t *testing.T) {
	fault := errors.New("a fault")
	lostThird := commitFailure{cause: actor.ErrRejected, batch: 3}
	for name, tt := range map[string]struct {
		inv   invocation
		cause error
		lost  commitFailure
		want  error
	}{
		"nothing was written":              {invocation{}, fault, commitFailure{}, actor.ErrRejected},
		"the cause says that nothing ran":  {invocation{}, actor.ErrNotOwner, commitFailure{}, actor.ErrNotOwner},
		"a batch is under way":             {invocation{firstBatch: 2}, fault, commitFailure{}, actor.ErrOutcomeUnknown},
		"all its batches are lost":         {invocation{firstBatch: 3}, fault, lostThird, actor.ErrRejected},
		"a batch before the loss is there": {invocation{firstBatch: 2}, fault, lostThird, actor.ErrOutcomeUnknown},
		"something left":                   {invocation{escaped: true}, actor.ErrNotOwner, commitFailure{}, actor.ErrOutcomeUnknown},
	} {
		if got := tt.inv.outcome(tt.cause, tt.lost); !errors.Is(got, tt.want) {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func TestALifeIsSettledWhenNothingIsUnderWay(t *testing.T) {
	l := newLifecycle()
	l.hold()
	if l.settle(true) {
		t.Error("a life is settled before its end")
	}
	l.end()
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
