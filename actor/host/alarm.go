package host

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Alarm implements actor.Storage.
func (s *Storage) Alarm(ctx context.Context) (at time.Time, ok bool, err error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.holderLocked(ctx); err != nil {
		return time.Time{}, false, err
	}
	if err := act.writes.Alarm.Load(act.host.store, act.target.ID); err != nil {
		return time.Time{}, false, err
	}
	at, ok = act.writes.Alarm.Next()
	return at, ok, nil
}

// SetAlarm implements actor.Storage.
func (s *Storage) SetAlarm(ctx context.Context, at time.Time) error {
	due := at.UnixMilli()
	if at.After(time.UnixMilli(due)) {
		due++ // never early
	}
	if due <= 0 {
		return actor.ErrAlarmTime
	}
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.holderLocked(ctx); err != nil {
		return err
	}
	if _, ok := unwrapObject(act.object).(actor.Alarmer); !ok && act.object != nil {
		return actor.ErrNoAlarm
	}
	act.writes.ChangeAlarm(record.AlarmChange{Op: record.AlarmSet, Record: record.Alarm{Due: due, Scheduled: due}})
	return nil
}

// DeleteAlarm implements actor.Storage.
func (s *Storage) DeleteAlarm(ctx context.Context) error {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.holderLocked(ctx); err != nil {
		return err
	}
	act.writes.ChangeAlarm(record.AlarmChange{Op: record.AlarmDelete})
	return nil
}

// storageFailed returns err, which is nil or a failure of the node rather than of the object. An
// alarm handler that fails after such a failure uses no retry.
func (act *activation) storageFailed(err error) error {
	if err == nil {
		return nil
	}
	act.mu.Lock()
	defer act.mu.Unlock()
	if run := act.writes.Alarm.Running(); run != nil {
		run.Postpone()
	}
	return err
}

// runAlarm is the body of an alarm event. It calls done once the result has committed, or the alarm
// turns out not to be due.
func runAlarm(ctx context.Context, ev *event, done func(err error)) {
	act := ev.act
	act.mu.Lock()
	if act.lifecycle.ended {
		act.mu.Unlock()
		return // ending the activation has already failed the event
	}
	err := act.writes.Alarm.Load(act.host.store, act.target.ID)
	run, due := act.writes.Alarm.Start(earlyBy(act.host.fault))
	if err != nil || !due {
		// The write that changed the alarm must commit before the scheduler reads it again.
		act.emitLocked(gatedOutput{ev: ev, send: func(lost error) { done(errors.Join(err, lost)) }})
		act.flushAndUnlock()
		return
	}
	object, ok := unwrapObject(act.object).(actor.Alarmer)
	act.mu.Unlock()
	if ok {
		limit := time.AfterFunc(act.class.AlarmTimeout, ev.expire)
		defer limit.Stop()
		err = object.Alarm(ctx, actor.AlarmInfo{Scheduled: time.UnixMilli(run.Record.Scheduled), RetryCount: int(run.Record.Retries)})
	} else {
		act.log().Error("dropped an alarm: the class has no Alarm method")
	}
	endAlarm(ev, run, err, done)
}

// endAlarm deletes or reschedules the alarm in the handler's last batch, atomically with its
// writes.
func endAlarm(ev *event, run *writebuffer.AlarmRun, err error, done func(err error)) {
	act := ev.act
	// Both checks precede the end of the run, so that their failure uses a retry.
	ev.enforceFinished()
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev.enforceDeferredLocked()
	act.writes.Alarm.End()
	if act.lifecycle.ended {
		return // ending the activation has already failed the event
	}
	change, end := record.AlarmChange{Op: record.AlarmDelete}, events.AlarmDone
	if err != nil {
		change = run.FailureChange()
		end = run.FailureOutcome(change)
		change.If = 0 // unconditional: only this activation changes the alarm
		act.log().Warn(
			"alarm handler failed", "error", err, "retries", run.Record.Retries, "dropped",
			change.Op == record.AlarmDelete,
		)
	}
	if !run.Touched {
		act.writes.ChangeAlarm(change)
	}
	act.host.events.AlarmRun(run.Late, run.Retry, end)
	act.emitLocked(gatedOutput{ev: ev, send: done})
}
