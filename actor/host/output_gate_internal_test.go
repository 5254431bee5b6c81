package host

import (
	"errors"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

func TestOutputsAreReleasedInOrder(t *testing.T) {
	var g outputGate
	ev := newEvent(events.Request, nil)
	wantStep := func(when string, committed uint64, l commitFailure, want outputAction) {
		t.Helper()
		g.lost = l
		if got := g.next(committed); got != want {
			t.Errorf("%s: step %d, want %d", when, got, want)
		}
	}
	wantStep("an empty gate", 9, commitFailure{}, outputWait)
	g.queue.push(gatedOutput{dep: 2, ev: ev, proved: true})
	g.queue.push(gatedOutput{dep: 2, ev: ev, sideEffect: true})
	wantStep("before the commit", 1, commitFailure{}, outputWait)
	wantStep("after the commit", 2, commitFailure{}, outputSend)
	wantStep("after a loss of the batch", 2, commitFailure{cause: actor.ErrRejected, batch: 2}, outputWait)
	wantStep("after a loss of a later batch", 2, commitFailure{cause: actor.ErrRejected, batch: 3}, outputSend)
	g.queue.pop()
	wantStep("an output that reads", 2, commitFailure{}, outputProve)
	g.proving = 1
	g.queue.push(gatedOutput{dep: 2, ev: ev})
	wantStep("while a proof is in flight", 2, commitFailure{}, outputWait)
	g.proofDone(true)
	wantStep("after the proof", 2, commitFailure{}, outputSend)
	if all := g.queue.all(); all[1].proved {
		t.Error("a proof serves an output that was made after it was asked for")
	}
}

func TestOutputsOfUnsealedWritesAreDropped(t *testing.T) {
	var g outputGate
	stays, goes := newEvent(events.Request, nil), newEvent(events.Request, nil)
	g.queue.push(gatedOutput{dep: 3, ev: stays, sideEffect: true})
	g.queue.push(gatedOutput{dep: 4, ev: goes, sideEffect: true})
	if dropped := g.drop(4); len(dropped) != 1 || dropped[0].ev != goes || goes.escaped || !stays.escaped {
		t.Errorf("drop = %d outputs, effects %v and %v, want the one of the current batch", len(dropped), stays.escaped, goes.escaped)
	}
	if !g.fence(errors.New("lost"), 2) || g.fence(errors.New("lost again"), 3) {
		t.Error("a loss is news once, or the later batches are not lost with the first")
	}
	if dropped := g.drop(4); len(dropped) != 1 || !g.idle() {
		t.Errorf("after a loss drop = %d outputs, idle %v, want 1 and true", len(dropped), g.idle())
	}
	g.lost = commitFailure{}
	g.queue.push(gatedOutput{dep: 5, ev: stays, proved: true})
	g.detachFrom(5)
	if got := g.next(4); got != outputProve {
		t.Errorf("an output whose writes were rolled back: step %d, want a proof", got)
	}
}
