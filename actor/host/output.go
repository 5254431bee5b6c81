package host

import (
	"cmp"
	"context"
	"math"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
)

// emitLocked queues an output, which depends on the current batch if that has writes, and otherwise
// on the last sealed one. The activation must not have ended, and the caller must unlock with
// flushAndUnlock.
func (act *activation) emitLocked(o gatedOutput) {
	o.dep, o.proved = act.writes.Dependency()
	o.proved = o.proved || act.host.fault.Has(fault.NoOwnershipProof)
	act.outputs.queue.push(o)
}

// emit queues an output behind the writes made so far. It does not seal the batch, so the output
// also waits for the writes that follow before the next yield point. sideEffect says that sending
// it is an outgoing call.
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

// yieldUntilCommitted opens the input gate, waits for the output gate, and then runs f.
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

// flushAndUnlock sends the outputs that are ready, releases mu, and removes a settled activation
// from the table. Code that may have queued or unblocked an output must unlock with it. One
// goroutine sends at a time, and releases mu around each send or proof.
func (act *activation) flushAndUnlock() {
	if !act.outputs.sending {
		act.outputs.sending = true
		for act.flushOneLocked() {
		}
		act.outputs.sending = false
	}
	removes := act.lifecycle.settle(act.outputs.idle()) && act.gate.stuck == nil && act.lifecycle.remove()
	act.mu.Unlock()
	if removes {
		act.host.activations.remove(act)
	}
}

// flushOneLocked advances the first output, and reports whether it made progress.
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
		// Only a batch sealed after the output was queued proves ownership. An earlier batch may
		// have committed, and the shard moved, before the event began.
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

// onProof handles the result of Committer.Prove. A failure fences the activation.
func (act *activation) onProof(err error) {
	act.mu.Lock()
	act.outputs.proofDone(err == nil)
	act.flushAndUnlock()
	if err != nil {
		act.fence(err, 0)
	}
}
