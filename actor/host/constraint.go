package host

import (
	"context"
	"fmt"
)

// Defer registers a check of deferred constraints, replacing any pending check.
//
// In a transaction, check runs at the outermost Commit, and an error rolls back. Otherwise it runs
// when the batch is sealed, and an error discards the batch and ends the activation.
func (p Pages) Defer(ctx context.Context, check func(ctx context.Context) error) error {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	ev, err := p.act.holderLocked(ctx)
	if err != nil {
		return err
	}
	ev.effects.deferred, ev.effects.deferredBy = check, ev.attributionLocked()
	return nil
}

// OnRollback calls undo if the open transaction or an enclosing one is rolled back. Only the first
// call in a transaction counts, and calls outside one are ignored. undo must not block or use the
// object.
func (p Pages) OnRollback(ctx context.Context, undo func()) error {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	ev, err := p.act.holderLocked(ctx)
	if err != nil {
		return err
	}
	if tx := ev.effects.transaction; tx != nil && tx.undo == nil {
		tx.undo = undo
	}
	return nil
}

// checkDeferredLocked runs the pending check of Pages.Defer, if any, with the lock released.
func (ev *event) checkDeferredLocked() (err error) {
	check := ev.effects.deferred
	if check == nil {
		return nil
	}
	ev.effects.deferred = nil
	ev.act.mu.Unlock()
	defer func() {
		if p := recover(); p != nil { // the handler may have returned, so nothing else would recover
			err = fmt.Errorf("actor: check deferred constraints: panic: %v", p)
		}
		ev.act.mu.Lock()
	}()
	return check(&eventContext{ev: ev, done: ev.act.lifecycle.done})
}

// enforceDeferredLocked ends the activation if a deferred constraint is violated. It may release the
// lock temporarily.
func (ev *event) enforceDeferredLocked() {
	act := ev.act
	if err := ev.checkDeferredLocked(); err != nil && !act.lifecycle.ended {
		act.endAndUnlock(act.fault("deferred constraint violated", err.Error(), ""), blame{culprits: ev.effects.deferredBy})
		act.mu.Lock()
	}
}
