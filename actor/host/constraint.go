package host

import (
	"context"
	"fmt"
)

// Defer has check called once before the writes of the event become final, for constraints that may be
// violated in between. It replaces a check that has not been called yet.
//
// If a transaction is open, that moment is the Commit of the outermost one, which an error of check rolls
// back. Otherwise it is when the batch is sealed, where an error drops the batch and ends the activation.
func (p Pages) Defer(ctx context.Context, check func(ctx context.Context) error) error {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	ev, err := p.act.enterLocked(ctx)
	if err != nil {
		return err
	}
	ev.effects.deferred, ev.effects.deferredBy = check, ev.attributionLocked()
	return nil
}

// OnRollback has undo called if the open transaction, or one around it, is rolled back. It is for state that belongs to the
// pages and is not in them. Only the first call in a transaction counts, and none outside. undo must not block or use the object.
func (p Pages) OnRollback(ctx context.Context, undo func()) error {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	ev, err := p.act.enterLocked(ctx)
	if err != nil {
		return err
	}
	if tx := ev.effects.transaction; tx != nil && tx.undo == nil {
		tx.undo = undo
	}
	return nil
}

// checkDeferredLocked calls what was given to Pages.Defer, if anything. It releases the lock meanwhile.
func (ev *event) checkDeferredLocked() (err error) {
	check := ev.effects.deferred
	if check == nil {
		return nil
	}
	ev.effects.deferred = nil
	ev.act.mu.Unlock()
	defer func() {
		if p := recover(); p != nil { // the handler may have returned, and nothing else would keep it from ending the node
			err = fmt.Errorf("actor: check deferred constraints: panic: %v", p)
		}
		ev.act.mu.Lock()
	}()
	return check(&eventContext{ev: ev, done: ev.act.life.done})
}

// enforceDeferredLocked ends the activation if a deferred constraint is violated. It may release the
// lock temporarily.
func (ev *event) enforceDeferredLocked() {
	act := ev.act
	if err := ev.checkDeferredLocked(); err != nil && !act.life.ended {
		act.endAndUnlock(act.fault("a deferred constraint does not hold", err.Error(), ""), blame{culprits: ev.effects.deferredBy})
		act.mu.Lock()
	}
}
