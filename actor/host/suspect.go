package host

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// updateQuarantineState applies change and starts to commit the result.
func (act *activation) updateQuarantineState(change func(s *crashTracker)) {
	act.mu.Lock()
	change(&act.crashes)
	commit := act.saveQuarantineStateLocked()
	act.mu.Unlock()
	commit()
}

// saveQuarantineStateLocked returns a function, to be called without the lock, that commits the crash
// record if it has changed. The activation does not settle before the outcome is known.
func (act *activation) saveQuarantineStateLocked() (commit func()) {
	if !act.crashes.dirty() {
		return func() {}
	}
	act.lifecycle.hold()
	stored := act.crashes.save()
	return func() {
		act.commitUnbuffered(&record.Batch{Quarantine: &stored}, func(err error) {
			next := func() {}
			act.mu.Lock()
			if act.crashes.saveDone(err) {
				next = act.saveQuarantineStateLocked()
			}
			act.mu.Unlock()
			next()
		})
	}
}

// awaitQuarantineState waits until the quarantine state is durable or its commit has failed.
func (act *activation) awaitQuarantineState() error {
	for {
		act.mu.Lock()
		saving, err := act.crashes.stored()
		act.mu.Unlock()
		if saving == nil {
			return err
		}
		select {
		case <-saving:
		case <-act.lifecycle.done:
			return actor.ErrRejected // the cause has already been reported
		}
	}
}

// countFailure counts a panic or timeout toward a strike. Alarms are exempt because they have their
// own backoff.
func (ev *event) countFailure() {
	act, now := ev.act, time.Now()
	strike := ev.trigger != events.Alarm && act.host.quarantines.RecordFailure(act.target.ID, now)
	if !strike && !act.host.fault.Has(fault.EarlyStrike) {
		return
	}
	act.updateQuarantineState(func(s *crashTracker) {
		p, counted := s.strike(act.target.Class, act.name, now)
		if !counted {
			return
		}
		reportStrikeLocked(act, p, "repeated panics or timeouts", now.UnixMilli())
		if wait, rejected := p.Remaining(now); rejected {
			act.host.quarantines.Add(act.target.ID, now.Add(wait))
		}
	})
}

func reportStrikeLocked(act *activation, p record.QuarantineState, reason string, since int64) {
	wait, rejected := p.Remaining(time.Now())
	act.log().Warn("object received a quarantine strike", "name", act.name, "reason", reason, "since", time.UnixMilli(since).UTC(),
		"strikes", p.Strikes, "quarantined", rejected, "quarantine", wait)
	act.host.events.Strike(act.class.name, rejected)
}

// QuarantineError rejects a request to an object that fails repeatedly or is suspected of crashing
// its previous owners.
type QuarantineError struct {
	Wait time.Duration // remaining time in quarantine
}

// Error implements error.
func (e *QuarantineError) Error() string {
	return fmt.Sprintf("actor: the object is quarantined for another %v", e.Wait.Round(time.Second))
}

// Unwrap returns actor.ErrOverloaded, which makes the error a rejection.
func (e *QuarantineError) Unwrap() error { return actor.ErrOverloaded }

// Quarantined returns the quarantined and damaged objects of the owned shards.
func (h *Host) Quarantined() ([]record.QuarantinedObject, error) {
	all, err := h.quarantines.List(time.Now())
	for i := range all {
		all[i].Class = h.classes.nameOf(all[i].Class)
	}
	return all, err
}
