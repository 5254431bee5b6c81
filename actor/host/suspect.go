package host

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// suspect changes what is to be stored of the object as a danger to its node, and begins to
// store it.
func (act *activation) suspect(change func(s *suspicion)) {
	act.mu.Lock()
	change(&act.suspicion)
	commit := act.saveLocked()
	act.mu.Unlock()
	commit()
}

// saveLocked begins to store the suspicion if it has changed; commit is called without the
// lock. The activation is not settled before the answer, so the next one reads what this
// one wrote.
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

// awaitSaved returns when the Store has what is suspected of the object, or why it has not.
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
			return actor.ErrRejected // what ended the activation is known there, and was told
		}
	}
}

// countFailure counts a panic or a time-out of the event. Those of alarms do not count:
// they are tried again by themselves, at a pace of their own.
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
		reportStrikeLocked(act, p, "it panicked or ran into its time limit again and again", now.UnixMilli())
		if wait, refused := p.Remaining(now); refused {
			act.host.quarantines.add(act.target.ID, now.Add(wait))
		}
	})
}

// reportStrikeLocked makes a strike known.
func reportStrikeLocked(act *activation, p record.QuarantineState, reason string, since int64) {
	wait, refused := p.Remaining(time.Now())
	act.log().Warn("the object may harm its node: a strike", "name", act.name, "reason", reason, "since", time.UnixMilli(since).UTC(),
		"strikes", p.Strikes, "quarantined", refused, "quarantine", wait)
	act.host.events.Strike(act.class.name, refused)
}
