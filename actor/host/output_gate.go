package host

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
)

// outputGate is a FIFO queue of the responses, frames and calls that could reveal a write. An
// output is released once its batch has committed and this node has confirmed its ownership. That
// confirmation must be newer than the output. The gate is guarded by activation.mu.
type outputGate struct {
	queue   queue[gatedOutput]
	lost    commitFailure
	sending bool        // a goroutine is in flushAndUnlock
	proving int32       // outputs covered by the proof in flight; 0 if there is none
	proved  func(error) // cached activation.onProof
}

// gatedOutput is a response, frame or call that waits until the batch numbered dep has committed.
type gatedOutput struct {
	dep        uint64
	ev         *event
	proved     bool            // ownership is proved, or the commit of dep will prove it
	sideEffect bool            // once it is sent, the invocation can no longer be rejected
	send       func(err error) // must not block; gets an error if the output is dropped
}

// outputAction is the next step for the first queued output.
type outputAction int

const (
	outputWait  outputAction = iota // the queue is empty or blocked
	outputProve                     // request an ownership proof
	outputSend                      // send the output
)

func (g *outputGate) next(committed uint64) outputAction {
	o := g.queue.peek()
	switch {
	case o == nil || o.dep > committed || g.lost.covers(o.dep):
		return outputWait
	case o.proved:
		return outputSend
	case g.proving > 0:
		return outputWait
	default:
		return outputProve
	}
}

// dequeue removes the first output, which the caller must send.
func (g *outputGate) dequeue() gatedOutput {
	o := g.queue.pop()
	o.ev.escaped = o.ev.escaped || o.sideEffect
	return o
}

func (g *outputGate) idle() bool { return g.queue.len() == 0 && !g.sending }

// prove starts an ownership proof that covers all queued outputs, and returns its callback. If
// reorder is set, it injects the bug fault.ReorderOutputs.
func (g *outputGate) prove(reorder bool) (done func(error)) {
	g.proving = int32(g.queue.len())
	if reorder {
		g.queue.push(g.queue.pop())
	}
	return g.proved
}

// proofDone applies the result of a proof to the outputs at the front of the queue. These are still
// the outputs that the proof covers, because meanwhile the queue can only grow or be discarded.
func (g *outputGate) proofDone(good bool) {
	served := g.queue.all()
	served = served[:min(int(g.proving), len(served))]
	g.proving = 0
	if good {
		for i := range served {
			served[i].proved = true
		}
	}
}

// detachFrom makes the outputs that wait for the current batch wait for the previous batch instead.
// It is used when a rollback has emptied the current batch, which will then not be sealed.
func (g *outputGate) detachFrom(current uint64) {
	all := g.queue.all()
	for i := range all {
		if o := &all[i]; o.dep >= current {
			o.dep, o.proved = current-1, false
		}
	}
}

// fence blocks the outputs that wait for the given batch or a later one. It reports false if they
// were already blocked.
func (g *outputGate) fence(cause error, batch uint64) bool {
	if g.lost.covers(batch) {
		return false
	}
	g.lost = commitFailure{cause: cause, batch: batch}
	return true
}

// drop removes and returns the outputs that depend on failed or unsealed batches. The remaining
// outputs may still be sent, so their side effects are assumed to have happened.
func (g *outputGate) drop(current uint64) (dropped []gatedOutput) {
	for _, o := range g.queue.takeAll() {
		if g.lost.covers(o.dep) || o.dep >= current {
			dropped = append(dropped, o)
		} else {
			o.ev.escaped = o.ev.escaped || o.sideEffect
			g.queue.push(o)
		}
	}
	return dropped
}

func (g *outputGate) hasSideEffects() bool {
	return slices.ContainsFunc(g.queue.all(), func(o gatedOutput) bool { return o.sideEffect })
}

func (g *outputGate) any(match func(ev *event) bool) bool {
	return slices.ContainsFunc(g.queue.all(), func(o gatedOutput) bool { return match(o.ev) })
}

// commitFailure is the reason why an activation was fenced. The zero value means no failure.
type commitFailure struct {
	cause error
	batch uint64 // the first failed batch; 0 if ownership was lost
}

func (l commitFailure) covers(batch uint64) bool { return l.cause != nil && batch >= l.batch }

// emitLocked queues an output. The output waits for the current batch or, if that batch has no writes, for the
// last sealed batch. The activation must not have ended, and the caller must unlock with flushAndUnlock.
func (act *activation) emitLocked(o gatedOutput) {
	o.dep, o.proved = act.writes.Dependency()
	o.proved = o.proved || act.host.fault.Has(fault.NoOwnershipProof)
	o.send = o.ev.traceIn(o.ev).traceOutput(o.send)
	act.outputs.queue.push(o)
}

// emit queues an output behind the writes made so far. It does not seal the batch, so the output also waits for
// the writes that follow before the next yield point. sideEffect is true if the output is an outgoing call.
func (act *activation) emit(ctx context.Context, sideEffect bool, send func(err error)) error {
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		return err
	}
	if ev.effects.inTransaction() {
		return actor.ErrInTransaction
	}
	if sideEffect {
		ev.beginSideEffectLocked()
	}
	act.emitLocked(gatedOutput{ev: ev, sideEffect: sideEffect, send: send})
	return nil
}

// yieldUntilCommitted lets other events run, waits until earlier writes have committed, and then runs f.
func (act *activation) yieldUntilCommitted(ctx context.Context, sideEffect bool, f func() error) error {
	released := make(chan error, 1)
	err := act.emit(ctx, sideEffect, func(err error) { released <- err })
	if err != nil {
		return err
	}
	ended := act.state.Yield(ctx, func() {
		if err = <-released; err == nil {
			err = f()
		}
	})
	return cmp.Or(ended, err)
}

// flushAndUnlock sends the outputs that are ready and releases mu. If the activation has settled,
// it is removed from the table. Use this method instead of mu.Unlock after queuing or unblocking an
// output. Only one goroutine sends at a time, and it releases mu during each send or proof.
func (act *activation) flushAndUnlock() {
	if !act.outputs.sending {
		act.outputs.sending = true
		for act.flushOneLocked() {
		}
		act.outputs.sending = false
	}
	act.gate.mailbox.draining.signal()
	removes := act.lifecycle.settle(act.outputs.idle()) && act.gate.stuck == nil && act.lifecycle.remove()
	act.mu.Unlock()
	if removes {
		act.host.activations.remove(act)
	}
}

// flushOneLocked sends the first output or requests a proof for it. It returns false if it can do neither.
func (act *activation) flushOneLocked() bool {
	committed := act.writes.Committed()
	if act.host.fault.Has(fault.NoOutputGate) {
		committed = math.MaxUint64
	}
	switch act.outputs.next(committed) {
	case outputSend:
		out := act.outputs.dequeue()
		if out.sideEffect {
			act.gate.shareEffect(0)
		}
		act.mu.Unlock()
		out.send(nil)
		act.mu.Lock()
	case outputProve:
		// Only a batch sealed after the output was queued proves ownership. An earlier batch proves
		// nothing, because the shard may have moved between that commit and the start of the event.
		if act.outputs.proved == nil { // cached to avoid an allocation per output
			act.outputs.proved = act.onProof
		}
		proved := act.outputs.prove(act.host.fault.Has(fault.ReorderOutputs))
		act.mu.Unlock()
		act.host.committer.Prove(act.target.ID, act.ownership, proved)
		act.mu.Lock()
	case outputWait:
		return false
	}
	return true
}

func (act *activation) onProof(err error) {
	act.mu.Lock()
	act.outputs.proofDone(err == nil)
	act.flushAndUnlock()
	if err != nil {
		act.fence(err, 0)
	}
}
