package writebuffer

import (
	"math/rand/v2"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Alarm retry policy.
const (
	maxAlarmRetries = 6
	alarmBackoff    = 2 * time.Second // delay before the first retry; doubles with each retry
	alarmJitter     = 4               // each delay is randomly extended by up to 1/alarmJitter of its length
	maxPostponement = 5 * time.Minute
)

// Alarm is an object's alarm, including uncommitted changes. Only the event that holds the input
// gate modifies it.
type Alarm struct {
	loaded bool
	record record.Alarm // Due is 0 if no alarm is set
	run    *AlarmRun    // nil unless the handler is running
}

// Load reads the stored alarm unless the current value is already known.
func (a *Alarm) Load(from *store.Store, object actor.ID) error {
	if a.loaded {
		return nil
	}
	stored, ok, err := from.Alarm(object)
	if err != nil {
		return err
	}
	a.loaded = true
	if ok {
		a.record = stored
	}
	return nil
}

// change sets or deletes the alarm. This takes precedence over the outcome of a run in progress.
func (a *Alarm) change(change record.AlarmChange) {
	a.loaded = true
	a.record = change.Record
	if change.Op == record.AlarmDelete {
		a.record = record.Alarm{}
	}
	if a.run != nil {
		a.run.Touched = true
	}
}

// Start begins a run if the alarm is due. The early argument is 0 except with the injected bug EarlyAlarm.
func (a *Alarm) Start(early time.Duration) (run *AlarmRun, due bool) {
	run = NewAlarmRun(a.record)
	if run.Record.Due == 0 || run.Late+early < 0 {
		return nil, false
	}
	a.run = run
	return run, true
}

// End ends the current run.
func (a *Alarm) End() { a.run = nil }

// Running returns the current run, or nil.
func (a *Alarm) Running() *AlarmRun { return a.run }

// Next returns the time at which the alarm fires. A running alarm counts as unset.
func (a *Alarm) Next() (at time.Time, ok bool) {
	running := a.run != nil && !a.run.Touched
	if a.record.Due == 0 || running {
		return time.Time{}, false
	}
	return time.UnixMilli(a.record.Due), true
}

// AlarmRun is one execution of the alarm handler.
type AlarmRun struct {
	Record  record.Alarm
	Retry   bool
	Late    time.Duration // delay between the due time and the start
	Touched bool          // the alarm was set or deleted during the run

	postponed bool // a failure does not consume a retry
}

// NewAlarmRun returns a run that starts now.
func NewAlarmRun(alarm record.Alarm) *AlarmRun {
	return &AlarmRun{Record: alarm, Retry: alarm.Retries > 0, Late: time.Since(time.UnixMilli(alarm.Due))}
}

// GiveUp disables further retries.
func (r *AlarmRun) GiveUp() { r.Record.Retries, r.postponed = maxAlarmRetries, false }

// Postpone declares that the handler is not at fault if the run fails. The alarm is then rescheduled without
// consuming a retry. The delay equals the time by which the alarm is overdue, clamped between 2 s and 5 min.
func (r *AlarmRun) Postpone() { r.postponed = true }

// FailureOutcome classifies a failed run, given its FailureChange.
func (r *AlarmRun) FailureOutcome(change record.AlarmChange) events.AlarmOutcome {
	if change.Op == record.AlarmDelete && !r.Touched {
		return events.AlarmDropped
	}
	return events.AlarmFailed
}

// FailureChange returns the change that reschedules or drops a failed alarm. The change takes
// effect only if the stored alarm is still the one that fired.
func (r *AlarmRun) FailureChange() record.AlarmChange {
	next, wait := r.Record, alarmBackoff<<r.Record.Retries
	switch {
	case r.postponed:
		wait = min(max(time.Since(time.UnixMilli(next.Scheduled)), alarmBackoff), maxPostponement)
	case next.Retries >= maxAlarmRetries:
		return record.AlarmChange{Op: record.AlarmDelete, If: r.Record.Due}
	default:
		next.Retries++
	}
	wait += rand.N(wait / alarmJitter) //nolint:gosec // jitter needs no secret
	next.Due = time.Now().Add(wait).UnixMilli()
	return record.AlarmChange{Op: record.AlarmSet, Record: next, If: r.Record.Due}
}
