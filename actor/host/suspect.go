package host

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// updateCrashRecord applies change and starts to commit the result.
func (act *activation) suspect(change func(s *suspicion)) {
	act.mu.Lock()
	change(&act.suspicion)
	commit := act.saveLocked()
	act.mu.Unlock()
	commit()
}

// saveCrashRecordLocked returns a function, to be called without the lock, that commits the crash
// record if it has changed. The activation does not settle before the outcome is known.
func (act *activation) saveLocked() (commit func()) {
	if !act.suspicion.dirty() {
		return func() {}
	}
	act.life.hold()
	stored := act.suspicion.save()
	return func() {
		act.commitBeside(&record.Batch{Quarantine: &stored}, func(err error) {
			next := func() {}
			act.mu.Lock()
			if act.suspicion.answered(err) {
				next = act.saveLocked()
			}
			act.mu.Unlock()
			next()
		})
	}
}

// awaitCrashRecord waits until the crash record is durable or its commit has failed.
func (act *activation) awaitSaved() error {
	for {
		act.mu.Lock()
		saving, err := act.suspicion.stored()
		act.mu.Unlock()
		if saving == nil {
			return err
		}
		select {
		case <-saving:
		case <-act.life.done:
			return actor.ErrRejected // the cause has already been reported
		}
	}
}

// countFailure counts a panic or timeout toward a strike. Alarms are exempt because they have their
// own backoff.
func (ev *event) countFailure() {
	act, now := ev.act, time.Now()
	strike := ev.trigger != events.Alarm && act.host.quarantines.failed(act.target.ID, now)
	if !strike && !act.host.fault.Has(fault.EarlyStrike) {
		return
	}
	act.suspect(func(s *suspicion) {
		p, counted := s.strike(act.target.Class, act.name, now)
		if !counted {
			return
		}
		reportStrikeLocked(act, p, "repeated panics or timeouts", now.UnixMilli())
		if wait, refused := p.Remaining(now); refused {
			act.host.quarantines.add(act.target.ID, now.Add(wait))
		}
	})
}

func reportStrikeLocked(act *activation, p record.QuarantineState, reason string, since int64) {
	wait, refused := p.Remaining(time.Now())
	act.log().Warn("object received a quarantine strike", "name", act.name, "reason", reason, "since", time.UnixMilli(since).UTC(),
		"strikes", p.Strikes, "quarantined", refused, "quarantine", wait)
	act.host.events.Strike(act.class.name, refused)
}
