package host

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/actor/tracing"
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
	due, err := alarmDue(at)
	if err != nil {
		return err
	}
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.holderLocked(ctx); err != nil {
		return err
	}
	if _, ok := unwrapObject(act.object).(actor.AlarmHandler); !ok && act.object != nil {
		return actor.ErrNoAlarm
	}
	act.writes.ChangeAlarm(record.AlarmChange{Op: record.AlarmSet, Record: record.Alarm{Due: due, Scheduled: due}})
	return nil
}

// alarmDue returns a time in Unix milliseconds. It rounds up, so that an alarm never fires early.
func alarmDue(at time.Time) (int64, error) {
	due := at.UnixMilli()
	if at.After(time.UnixMilli(due)) {
		due++
	}
	if due <= 0 {
		return 0, actor.ErrAlarmTime
	}
	return due, nil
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

// storageFailed returns err unchanged. If err is not nil and an alarm handler is running, a failure
// of that handler will not count against the retry limit, because the node is at fault.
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
	if act.lifecycle.ended() {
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
	object, ok := unwrapObject(act.object).(actor.AlarmHandler)
	act.mu.Unlock()
	if ok {
		limit := time.AfterFunc(act.class.AlarmTimeout, ev.expire)
		defer limit.Stop()
		err = object.Alarm(ctx, actor.AlarmInfo{Scheduled: time.UnixMilli(run.Record.Scheduled), RetryCount: int(run.Record.Retries)})
		tracing.SpanOf(ctx).Fail(err)
	} else {
		act.log().Error("dropped an alarm: the class has no Alarm method")
	}
	endAlarm(ev, run, err, done)
}

// endAlarm deletes or reschedules the alarm in the handler's last batch, atomically with its
// writes.
func endAlarm(ev *event, run *writebuffer.AlarmRun, err error, done func(err error)) {
	act := ev.act
	// Run both checks before ending the alarm run, so that a failed check counts as a failed attempt.
	ev.enforceFinished()
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev.enforceDeferredLocked()
	act.writes.Alarm.End()
	if act.lifecycle.ended() {
		return // ending the activation has already failed the event
	}
	change, end := record.AlarmChange{Op: record.AlarmDelete}, events.AlarmDone
	if err != nil {
		change = run.FailureChange()
		end = run.FailureOutcome(change)
		change.If = 0 // unconditional: only this activation changes the alarm
		act.log().WarnContext(
			ev.traceContext(), "alarm handler failed", "error", err, "retries", run.Record.Retries, "dropped",
			change.Op == record.AlarmDelete,
		)
	}
	if !run.Touched {
		act.writes.ChangeAlarm(change)
	}
	act.host.events.AlarmRun(run.Late, run.Retry, end)
	act.emitLocked(gatedOutput{ev: ev, send: done})
}

// alarmIndex is the part of the state store that the scheduler reads.
type alarmIndex interface {
	Alarm(object actor.ID) (record.Alarm, bool, error)
	DueAlarms(shard uint32, from, until int64, limit int) (due []store.DueAlarm, next int64, err error)
}

// alarmScheduler fires the alarms of the shards that this node owns.
type alarmScheduler struct {
	// Immutable.
	store   alarmIndex
	shardOf func(actor.ID) uint32
	log     *slog.Logger
	timer   *schedule.ShardTimer
	clock   Clock
	fault   fault.Set
	deliver func(object actor.ID, ev *event) (full <-chan struct{}, err error)
	// deferred is called when a run fails for a reason outside the object's code.
	deferred func()

	// waiting holds the rest of each shard's last scan, for which there was no free slot. It is owned
	// by the timer's goroutine.
	waiting map[uint32][]store.DueAlarm

	mu      sync.Mutex             // guards the following fields
	running map[actor.ID]struct{}  // at most maxAlarmRuns
	backoff map[actor.ID]time.Time // earliest next attempt after an error
	starved map[uint32]struct{}    // shards with due alarms that wait for a free slot
}

func (c *alarmScheduler) start() {
	c.waiting = make(map[uint32][]store.DueAlarm)
	c.running = make(map[actor.ID]struct{})
	c.backoff = make(map[actor.ID]time.Time)
	c.starved = make(map[uint32]struct{})
	c.timer.Start(func(now time.Time) (time.Duration, bool) { return c.fireDue(now.Add(earlyBy(c.fault))) })
}

// earlyBy returns how early alarms fire. It is zero unless the bug fault.EarlyAlarm is injected.
func earlyBy(broken fault.Set) time.Duration {
	if broken.Has(fault.EarlyAlarm) {
		return time.Second
	}
	return 0
}

// fireDue starts the due alarms and returns the delay until the next one, if any.
func (c *alarmScheduler) fireDue(now time.Time) (wait time.Duration, ok bool) {
	ms := now.UnixMilli()
	limit := c.expireBackoffs(now) + maxAlarmRuns
	for shard := range c.timer.TakeDue(ms) {
		c.fire(shard, ms, limit)
	}
	first := c.timer.Earliest()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, until := range c.backoff {
		if ms := until.UnixMilli(); first == 0 || ms < first {
			first = ms
		}
	}
	return max(0, time.Until(time.UnixMilli(first))), first != 0
}

func (c *alarmScheduler) count() (running, backingOff int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.running), len(c.backoff)
}

// expireBackoffs reschedules objects whose backoff has elapsed. It returns the number of objects
// still running or backing off.
func (c *alarmScheduler) expireBackoffs(now time.Time) (busy int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for object, until := range c.backoff {
		if until.UnixMilli() <= now.UnixMilli() {
			delete(c.backoff, object)
			c.timer.ScheduleNow(c.shardOf(object))
		}
	}
	return len(c.running) + len(c.backoff)
}

// fire starts a shard's due alarms while there are free slots. It scans the index only when the
// result of the previous scan is used up. A scan has to skip the deleted entries of all recent
// alarms, so one scan per free slot would take quadratic time when many alarms are due at once.
func (c *alarmScheduler) fire(shard uint32, ms int64, limit int) {
	due, stale := c.waiting[shard]
	delete(c.waiting, shard)
	next := ms // scan again after the waiting alarms
	from := int64(math.MinInt64)
	if since := c.clock.AheadSince(); !since.IsZero() {
		from = since.UnixMilli()
	}
	if !stale {
		var err error
		if due, next, err = c.store.DueAlarms(shard, from, ms, limit); err != nil {
			c.log.Error("could not read due alarms", "shard", shard, "error", err)
			next = ms + transientRetryDelay.Milliseconds()
		}
	}
	for i, alarm := range due {
		if stale && !c.stillDue(alarm.Object, from, ms) {
			continue
		}
		start, room := c.reserve(shard, alarm.Object)
		if !room {
			c.waiting[shard] = due[i:]
			return
		}
		if start {
			c.run(alarm.Object)
		}
	}
	if next != 0 {
		c.timer.Schedule(shard, next)
	}
}

// stillDue avoids activating an object whose alarm has changed since the scan. After a read error,
// the alarm is left to the next scan.
func (c *alarmScheduler) stillDue(object actor.ID, from, ms int64) bool {
	alarm, ok, err := c.store.Alarm(object)
	return err == nil && ok && from <= alarm.Due && alarm.Due <= ms
}

// reserve claims a slot for an alarm run, unless the object's alarm is already running or waiting
// for a retry. If there is no room, the shard is due again when any run ends.
func (c *alarmScheduler) reserve(shard uint32, object actor.ID) (start, room bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, running := c.running[object]
	_, backingOff := c.backoff[object]
	switch {
	case running || backingOff:
		return false, true
	case len(c.running) >= maxAlarmRuns:
		c.starved[shard] = struct{}{}
		return false, false
	}
	c.running[object] = struct{}{}
	return true, true
}

func (c *alarmScheduler) run(object actor.ID) {
	var once sync.Once
	done := func(err error) { once.Do(func() { c.finished(object, err) }) }
	ev := newEvent(events.Alarm, done)
	ev.body = func(ctx context.Context, ev *event) { runAlarm(ctx, ev, done) }
	if _, err := c.deliver(object, ev); err != nil {
		done(err)
	}
}

// retry cancels all backoffs, because their cause may have been fixed.
func (c *alarmScheduler) retry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for object := range c.backoff {
		c.backoff[object] = now
	}
	c.timer.Wake()
}

func alarmBackoff(err error) time.Duration {
	if quarantined, ok := errors.AsType[*QuarantineError](err); ok {
		return max(quarantined.Wait, transientRetryDelay)
	}
	if _, newer := errors.AsType[*StorageVersionError](err); newer ||
		errors.Is(err, actor.ErrClassMissing) || errors.Is(err, actor.ErrDamaged) {
		return unrunnableRetryDelay
	}
	return transientRetryDelay
}

// finished frees the slot of an alarm run and schedules another scan for due alarms. If the run
// failed, the stored alarm may still be due, so the next attempt is delayed to avoid a busy loop.
func (c *alarmScheduler) finished(object actor.ID, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, object)
	if isRejection(err) || errors.Is(err, actor.ErrOutcomeUnknown) {
		c.deferred()
	}
	if err != nil {
		c.backoff[object] = time.Now().Add(alarmBackoff(err))
		c.timer.Wake()
	} else {
		c.timer.ScheduleNow(c.shardOf(object))
	}
	for shard := range c.starved {
		c.timer.ScheduleNow(shard)
	}
	clear(c.starved)
}
