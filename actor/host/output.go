package host

import (
	"cmp"
	"context"
	"math"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
)

// emitLocked adds an output of an event; it may leave as soon as pumpAndUnlock releases the
// lock. The event's writes that are not sealed yet bind it to their batch; without such
// writes it waits for what was sealed before. The activation has not ended.
func (act *activation) emitLocked(o output) {
	o.dep, o.proved = act.writes.Dependency()
	o.proved = o.proved || act.host.fault.Has(fault.NoOwnershipProof)
	act.outputs.queue.push(o)
}

// emit queues an output behind the writes made so far. It does not seal the batch, so the output
// also waits for the writes that follow before the next yield point. sideEffect says that sending
// it is an outgoing call.
func (act *activation) emit(ctx context.Context, sideEffect bool, send func(err error)) error {
	act.mu.Lock()
	defer act.pumpAndUnlock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		return err
	}
	if ev.effects.whole() {
		return actor.ErrInTransaction
	}
	if sideEffect {
		ev.beginSideEffectLocked()
	}
	act.emitLocked(output{ev: ev, acts: sideEffect, send: send})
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

// pumpAndUnlock releases the outputs that may leave, in order, then mu, and takes a settled
// activation out of the host's table. It ends every section that may have made or freed an
// output. Only one goroutine releases outputs at a time; the lock is not held while one is sent
// or a proof is asked for.
func (act *activation) pumpAndUnlock() {
	if !act.outputs.sending {
		act.outputs.sending = true
		for act.pumpLocked() {
		}
		act.outputs.sending = false
	}
	removes := act.life.settle(act.outputs.idle()) && act.gate.stuck == nil && act.life.remove()
	act.mu.Unlock()
	if removes {
		act.host.activations.remove(act)
	}
}

// pumpLocked does what can be done for the first output, and reports whether that was anything.
func (act *activation) pumpLocked() bool {
	committed := act.writes.Committed()
	if act.host.fault.Has(fault.NoOutputGate) {
		committed = math.MaxUint64
	}
	switch act.outputs.next(committed) {
	case stepSend:
		out := act.outputs.take()
		if out.acts {
			act.gate.share(0)
		}
		act.mu.Unlock()
		out.send(nil)
		act.mu.Lock()
	case stepProve:
		// The commit of an event's own writes is a proof that this node still owned the object after
		// an output was made. That of writes before it is none: they may have been committed, and
		// the ownership lost, before the event began.
		if act.outputs.proved == nil { // once: an output must not cost an allocation
			act.outputs.proved = act.proofAnswered
		}
		proved := act.outputs.prove(act.host.fault.Has(fault.ReorderOutputs))
		act.mu.Unlock()
		act.host.committer.Prove(act.target.ID, act.ownership, proved)
		act.mu.Lock()
	case stepNone:
		return false
	}
	return true
}

// proofAnswered takes the answer to a proof: on the goroutine that asked, as a rule.
// Without a proof nothing more leaves.
func (act *activation) proofAnswered(err error) {
	act.mu.Lock()
	act.outputs.answered(err == nil)
	act.pumpAndUnlock()
	if err != nil {
		act.lose(err, 0)
	}
}
