package host

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// alarmClock fires the alarms of the shards that this node owns.
type alarmClock struct {
	// Fixed.
	store   *store.Store
	shardOf func(actor.ID) uint32
	log     *slog.Logger
	times   *timetable // of alarms
	fault   fault.Set
	deliver func(object actor.ID, ev *event) (full <-chan struct{}, err error)
	// deferred is called for a run that the platform broke.
	deferred func()

	mu      sync.Mutex             // guards the following fields
	running map[actor.ID]struct{}  // runs under way, at most maxAlarmRuns
	resting map[actor.ID]time.Time // objects that rest until then, after a run that the platform broke
	starved map[uint32]struct{}    // shards with due alarms that found no room; the end of any run looks again
}

// start begins to fire alarms, until times is closed.
func (c *alarmClock) start() {
	c.running = make(map[actor.ID]struct{})
	c.resting = make(map[actor.ID]time.Time)
	c.starved = make(map[uint32]struct{})
	c.times.start(func(now time.Time) (time.Duration, bool) { return c.fireDue(now.Add(earlyBy(c.fault))) })
}

// earlyBy returns by how much a host that is broken on purpose is early.
func earlyBy(broken fault.Set) time.Duration {
	if broken.Has(fault.EarlyAlarm) {
		return time.Second
	}
	return 0
}

// fireDue fires what is due and says how long to wait for the next.
func (c *alarmClock) fireDue(now time.Time) (wait time.Duration, ok bool) {
	ms := now.UnixMilli()
	limit := c.wakeRested(now) + maxAlarmRuns
	for _, shard := range c.times.take(ms) {
		c.fire(shard, ms, limit)
	}
	first := c.times.first()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, until := range c.resting {
		if ms := until.UnixMilli(); first == 0 || ms < first {
			first = ms
		}
	}
	return max(0, time.Until(time.UnixMilli(first))), first != 0
}

// count returns how many runs are under way, and how many objects rest.
func (c *alarmClock) count() (running, resting int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.running), len(c.resting)
}

// wakeRested lets objects fire again whose run the platform broke, and says how many
// run or rest.
func (c *alarmClock) wakeRested(now time.Time) (busy int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for object, until := range c.resting {
		if until.UnixMilli() <= now.UnixMilli() {
			delete(c.resting, object)
			c.times.again(c.shardOf(object))
		}
	}
	return len(c.running) + len(c.resting)
}

func (c *alarmClock) fire(shard uint32, ms int64, limit int) {
	due, next, err := c.store.DueAlarms(shard, ms, limit)
	if err != nil {
		c.log.Error("could not read due alarms", "shard", shard, "error", err)
		next = ms + alarmPlatformGap.Milliseconds()
	}
	for _, alarm := range due {
		start, room := c.reserve(shard, alarm.Object)
		if !room {
			return
		}
		if start {
			c.run(alarm.Object)
		}
	}
	if next != 0 {
		c.times.set(shard, next)
	}
}

// reserve notes a run that is about to start; not if the object's last one is
// under way or it rests. Without room the shard has to wait for the end of a run.
func (c *alarmClock) reserve(shard uint32, object actor.ID) (start, room bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, running := c.running[object]
	_, resting := c.resting[object]
	switch {
	case running || resting:
		return false, true
	case len(c.running) >= maxAlarmRuns:
		c.starved[shard] = struct{}{}
		return false, false
	}
	c.running[object] = struct{}{}
	return true, true
}

func (c *alarmClock) run(object actor.ID) {
	var once sync.Once
	done := func(err error) { once.Do(func() { c.finished(object, err) }) }
	ev := newEvent(events.Alarm, done)
	ev.body = func(ctx context.Context, ev *event) { runAlarm(ctx, ev, done) }
	if _, err := c.deliver(object, ev); err != nil {
		done(err)
	}
}

// retry lets all objects that rest fire again: the reason may be gone.
func (c *alarmClock) retry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for object := range c.resting {
		c.resting[object] = now
	}
	c.times.poke()
}

// restOf returns how long an object rests after an error that its code did not cause.
func restOf(err error) time.Duration {
	if quarantined, ok := errors.AsType[*QuarantineError](err); ok {
		return max(quarantined.Wait, alarmPlatformGap)
	}
	if _, newer := errors.AsType[*VersionError](err); newer || errors.Is(err, actor.ErrClassMissing) || errors.Is(err, actor.ErrDamaged) {
		return classGap
	}
	return alarmPlatformGap
}

// finished makes the clock look at the shard again. After an error that the
// object's code did not cause the alarm stands as it was; it rests for a moment.
// The failures of the object's code are in the Store already, as a later time.
func (c *alarmClock) finished(object actor.ID, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, object)
	if isRefusal(err) || errors.Is(err, actor.ErrOutcomeUnknown) {
		c.deferred()
	}
	if err != nil {
		c.resting[object] = time.Now().Add(restOf(err))
		c.times.poke()
	} else {
		c.times.again(c.shardOf(object))
	}
	for shard := range c.starved {
		c.times.again(shard)
	}
	clear(c.starved)
}
