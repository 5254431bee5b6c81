package builtin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// CronClassName is the class of cron schedules. An object's name is the name of its project.
const CronClassName = "js/cron-schedule"

// A CronHost runs the projects of the node that owns a schedule.
type CronHost interface {
	// Crons returns the cron expressions of a project's running version, or none if the node does not
	// run the project. ready is false while the node is loading its projects.
	Crons(project string) (expressions []string, ready bool)
	// ClockTrusted reports whether the node's clock is known to be right.
	ClockTrusted() bool
	// StartCron starts the project's scheduled handler. It must not block.
	StartCron(project, expression string, scheduled time.Time)
}

// CronClass returns the class of cron schedules.
func CronClass(host CronHost) actor.Class {
	class := actor.ClassOf(
		func(_ context.Context, state actor.State) (*cronSchedule, error) {
			return &cronSchedule{host, state.Storage(), state.Name()}, nil
		},
		actor.Method("sync", (*cronSchedule).sync),
	)
	class.Protected = true // deleting the alarm would stop the triggers
	return class
}

// SyncCrons makes a schedule follow the version that its owner runs. It reports whether the schedule
// then has exactly the given expressions.
func SyncCrons(ctx context.Context, schedule actor.Caller, expressions []string) (same bool, err error) {
	stored, err := actor.Invoke[[]string](ctx, schedule, "sync", struct{}{})
	return slices.Equal(stored, slices.Compact(slices.Sorted(slices.Values(expressions)))), err
}

type cronSchedule struct {
	host    CronHost
	storage actor.Storage
	project string
}

const (
	cronKey = "schedule"
	// notReadyDelay is the time between alarms while the owner is loading its projects.
	notReadyDelay = 2 * time.Second
	// maxClockLead is how far the clock of an earlier owner can be ahead of a trusted one.
	maxClockLead = time.Minute
)

// cronState is the stored state of a schedule.
type cronState struct {
	// Next is the time of the next run, by expression.
	Next map[string]time.Time `json:"next"`
	// Started is when runs were last started. No run is scheduled at or before it, even if the next
	// owner's clock is behind.
	Started time.Time `json:"started,omitzero"`
}

// sync returns the sorted expressions of the schedule.
func (c *cronSchedule) sync(ctx context.Context, _ struct{}) ([]string, error) {
	expressions, ready := c.host.Crons(c.project)
	if !ready {
		return nil, nil
	}
	stored, _, err := actor.Get[cronState](ctx, c.storage, cronKey)
	if err != nil {
		return nil, err
	}
	state := stored
	if c.host.ClockTrusted() {
		state = stored.withoutFuture()
	}
	next, err := state.follow(expressions)
	if err != nil {
		return nil, err
	}
	alarm, armed, err := c.storage.Alarm(ctx)
	late := len(next) > 0 && (!armed || alarm.After(firstRun(next)) && time.Until(alarm) > maxClockLead)
	if err == nil && (late || !maps.EqualFunc(next, stored.Next, time.Time.Equal)) {
		err = c.store(ctx, cronState{next, state.Started})
	}
	return slices.Sorted(maps.Keys(next)), err
}

func firstRun(next map[string]time.Time) time.Time {
	return slices.MinFunc(slices.Collect(maps.Values(next)), time.Time.Compare)
}

// withoutFuture forgets the times that only a clock that was ahead can have stored. They would skip runs.
func (s cronState) withoutFuture() cronState {
	limit := time.Now().Add(maxClockLead)
	if s.Started.After(limit) {
		s.Started = time.Time{}
	}
	s.Next = maps.Clone(s.Next)
	maps.DeleteFunc(s.Next, func(expression string, at time.Time) bool {
		latest, err := bundle.NextCron(expression, limit)
		return err != nil || at.After(latest)
	})
	return s
}

// follow returns the next runs of the expressions. Those that s already has keep their time.
func (s cronState) follow(expressions []string) (next map[string]time.Time, err error) {
	now := slices.MaxFunc([]time.Time{time.Now(), s.Started}, time.Time.Compare)
	next = make(map[string]time.Time, len(expressions))
	for _, e := range expressions {
		if next[e] = s.Next[e]; !next[e].IsZero() {
			continue
		}
		if next[e], err = bundle.NextCron(e, now); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// store stores the state and sets the alarm to its first run.
func (c *cronSchedule) store(ctx context.Context, state cronState) error {
	return c.storage.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		if err := actor.Put(ctx, tx, cronKey, state); err != nil {
			return err
		}
		if len(state.Next) == 0 {
			return tx.DeleteAlarm(ctx)
		}
		return tx.SetAlarm(ctx, firstRun(state.Next))
	})
}

// Alarm implements actor.AlarmHandler. It starts the due runs once their next times have committed,
// so no other owner can start them again.
func (c *cronSchedule) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	now := time.Now()
	expressions, ready := c.host.Crons(c.project)
	if !ready {
		return c.storage.SetAlarm(ctx, now.Add(notReadyDelay))
	}
	state, _, err := actor.Get[cronState](ctx, c.storage, cronKey)
	if err != nil {
		return err
	}
	due := make(map[string]time.Time)
	for _, e := range expressions {
		if at, ok := state.Next[e]; ok && !at.After(now) {
			due[e], state.Started = at, now.UTC()
			delete(state.Next, e)
		}
	}
	if state.Next, err = state.follow(expressions); err != nil {
		return err
	}
	if err := c.store(ctx, state); err != nil {
		return err
	}
	return c.storage.AfterCommit(ctx, func(err error) {
		if err != nil {
			return // the next owner reads whether the runs are still due
		}
		for expression, at := range due {
			c.host.StartCron(c.project, expression, at)
		}
	})
}
