package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// errCleared ends an activation that was started only to clear a quarantine.
var errCleared = errors.New("actor: the quarantine is cleared")

// ClearQuarantine durably resets an object's strikes, without running the code of a quarantined
// object. It returns ErrNotOwner if another node owns the object, and ErrStuck while a timed-out
// handler is still running.
//
// It also removes the mark of a damaged object, which resumes from the last write that was applied.
func (h *Host) ClearQuarantine(ctx context.Context, target record.Target) error {
	if err := h.clearDamage(ctx, target.ID); err != nil {
		return err
	}
	for {
		h.quarantines.Forget(target.ID)
		outcome := make(chan error, 2) // the activation can fail while the body runs
		ev := newEvent(events.ClearQuarantine, func(err error) { outcome <- err })
		ev.name = target.Name
		ev.body = func(_ context.Context, ev *event) {
			ev.act.updateQuarantineState((*crashTracker).clear)
			outcome <- nil
		}
		if _, err := h.deliver(target, ev); err != nil {
			return err
		}
		var err error
		select {
		case err = <-outcome:
		case <-ctx.Done():
			return fmt.Errorf("actor: clear the quarantine of %s: %w", target.ID, context.Cause(ctx))
		}
		var quarantined *QuarantineError
		switch {
		case errors.Is(err, errCleared):
			return nil
		case errors.As(err, &quarantined): // raced with a starting activation; retry
		case err != nil:
			return err
		default:
			return ev.act.awaitQuarantineState()
		}
	}
}

// clearDamage removes the object's damage mark, if it has one.
func (h *Host) clearDamage(ctx context.Context, object actor.ID) error {
	if damaged, err := h.store.Damaged(object); err != nil || !damaged {
		return err
	}
	if !h.committer.hasAdmin() {
		return errAdminLevel
	}
	lock, err := h.lockObject(ctx, object, false)
	if err != nil {
		return err
	}
	defer lock.release()
	defer h.alarms.retry()
	return lock.commit(ctx, &record.Batch{Admin: record.AdminRepair})
}
