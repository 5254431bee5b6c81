package writebuffer

import (
	"math/rand/v2"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Retrying of a failed alarm.
const (
	maxAlarmRetries = 6
	alarmBackoff    = 2 * time.Second // before the first retry; doubles
	alarmJitter     = 4               // up to 1/alarmJitter is added
	maxPostponement = 5 * time.Minute
)

// Alarm is the alarm as the object sees it: with the writes that are not
// committed yet. It is changed only by the event that holds the gate.
type Alarm struct {
	loaded bool
	record record.Alarm // Due 0 = no alarm
	run    *AlarmRun    // while Alarm runs
}

// Load takes over what the Store has of the object, unless that is known.
func (v *Alarm) Load(from *store.Store, object actor.ID) error {
	if v.loaded {
		return nil
	}
	stored, ok, err := from.Alarm(object)
	if err != nil {
		return err
	}
	v.loaded = true
	if ok {
		v.record = stored
	}
	return nil
}

// change is what the object, or the end of a run, does to the alarm. It stands whatever
// becomes of the run under way.
func (v *Alarm) change(change record.AlarmChange) {
	v.loaded = true
	v.record = change.Record
	if change.Op == record.AlarmDelete {
		v.record = record.Alarm{}
	}
	if v.run != nil {
		v.run.Touched = true
	}
}

// Start starts a run of Alarm if the alarm is due, or will be within early, which is 0 in a sound host.
func (v *Alarm) Start(early time.Duration) (run *AlarmRun, due bool) {
	run = NewAlarmRun(v.record)
	if run.Record.Due == 0 || run.Late+early < 0 {
		return nil, false
	}
	v.run = run
	return run, true
}

// End ends the run under way.
func (v *Alarm) End() { v.run = nil }

// Running returns the run under way, or nil.
func (v *Alarm) Running() *AlarmRun { return v.run }

// Next returns when the alarm fires; the one that is running does not any more.
func (v *Alarm) Next() (at time.Time, ok bool) {
	running := v.run != nil && !v.run.Touched
	if v.record.Due == 0 || running {
		return time.Time{}, false
	}
	return time.UnixMilli(v.record.Due), true
}

// AlarmRun is a run of Alarm under way.
type AlarmRun struct {
	Record  record.Alarm
	Retry   bool
	Late    time.Duration // after its due time it began
	Touched bool          // the alarm was set or deleted since the run began: that stands, whatever the run's end

	blameless bool // a failure uses no retry
}

// NewAlarmRun returns the run of an alarm that begins now.
func NewAlarmRun(alarm record.Alarm) *AlarmRun {
	return &AlarmRun{Record: alarm, Retry: alarm.Retries > 0, Late: time.Since(time.UnixMilli(alarm.Due))}
}

// GiveUp lets there be no retry if the run fails.
func (r *AlarmRun) GiveUp() { r.Record.Retries, r.blameless = maxAlarmRetries, false }

// Postpone declares that a failure of the run is not the handler's. The alarm is then tried again
// without using a retry, after as long as it is overdue, within 2 s and 5 min.
func (r *AlarmRun) Postpone() { r.blameless = true }

// FailureOutcome returns what becomes of the alarm after the run has failed with that change.
func (r *AlarmRun) FailureOutcome(change record.AlarmChange) events.AlarmOutcome {
	if change.Op == record.AlarmDelete && !r.Touched {
		return events.AlarmDropped
	}
	return events.AlarmFailed
}

// FailureChange returns the change that a failed run makes, if the alarm is still the one that fired.
func (r *AlarmRun) FailureChange() record.AlarmChange {
	next, wait := r.Record, alarmBackoff<<r.Record.Retries
	switch {
	case r.blameless:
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
