package durable

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// A policy tells a scheduler what to do with the jobs of some kinds.
type policy struct {
	// kinds holds, for each kind, the longest delay with which its jobs are stored, or noLimit. A job
	// that is further ahead was stored before the clock was set back, and is due.
	kinds map[record.JobKind]time.Duration
	// limit is the number of tasks that run at once, not counting slow ones.
	limit int
	// classify returns the key of the task that handles a job, and the limits that apply besides limit. The last
	// of them does not count slow tasks either.
	classify func(job store.DueJob) (key record.JobKey, lanes []laneID)
	// start begins a task without blocking, and returns the rest of it. Tasks start in the order of
	// their jobs' due times, as far as their lanes allow. The task runs again if the rest returns more.
	start func(t *task) func(ctx context.Context) (more bool, err error)
}

const noLimit time.Duration = -1

// A task handles the due jobs of one object that have the same task key. It runs at most once at a time.
type task struct {
	// Immutable.
	taskID
	scheduler *scheduler
	lanes     []laneID // acquired in this order; the last is the scheduler's own

	// Guarded by scheduler.mu.
	held    int // how many of the lanes it has acquired
	started bool
	again   bool // a job became due after the task had started
}

type taskID struct {
	object actor.ID
	key    record.JobKey
}

// laneID names a limit on concurrent tasks.
type laneID struct {
	object actor.ID // zero if the lane is shared by all objects
	limit  int
}

type lane struct {
	holders int
	waiting []*task
	// skipped holds, by shard, the earliest due time of the jobs for which waiting had no room.
	skipped map[uint32]int64
}

const (
	// maxWaiting limits the tasks that a scan adds to a lane's queue. The others stay in the store.
	maxWaiting = 1024
	// A task that takes longer than slowTask frees its place in its last two lanes, so that
	// slow handlers delay no others. Such tasks may hold slowBytes in total, and each counts as at least taskBytes.
	slowTask  = time.Second
	slowBytes = 64 << 20
	taskBytes = 8 << 10
	// errorDelay is the pause before a task runs again that could not store its result.
	errorDelay = 250 * time.Millisecond
	// fromStart is the due time with which ShardTimer asks for a scan of all jobs.
	fromStart = 1
)

// scheduler turns due jobs into tasks. Its memory is bounded, however many jobs are due, and it does nothing
// while none is. For each shard it keeps the earliest due time that it has not handled, and scans from there.
type scheduler struct {
	// Immutable.
	policy
	store    *store.Store
	shardOf  func(actor.ID) uint32
	now      func() time.Time
	stopping context.Context
	log      *slog.Logger
	timer    *schedule.ShardTimer
	slow     *semaphore.Weighted

	running   sync.WaitGroup
	logErrors rate.Sometimes

	mu    sync.Mutex // guards the following fields
	tasks map[taskID]*task
	all   map[laneID]*lane // those with a holder
	ready []*task          // hold all of their lanes, and wait for the timer's goroutine
}

func (s *Service) newScheduler(now func() time.Time, p policy) *scheduler {
	c := &scheduler{
		policy: p, store: s.cfg.Store, shardOf: s.cfg.ShardOf, now: now, stopping: s.stopping, log: s.cfg.Log, timer: schedule.NewTimer(),
		slow: semaphore.NewWeighted(slowBytes), logErrors: rate.Sometimes{Interval: time.Minute},
		tasks: make(map[taskID]*task), all: make(map[laneID]*lane),
	}
	c.timer.Start(c.tick)
	return c
}

func (c *scheduler) close() {
	c.timer.Close()
	c.running.Wait()
}

func (c *scheduler) jobSet(shard uint32, kind record.JobKind, due int64) {
	longest, handled := c.kinds[kind]
	if !handled {
		return
	}
	if longest != noLimit && due > c.now().Add(longest).UnixMilli() {
		due = fromStart
	}
	c.timer.Schedule(shard, due)
}

func (c *scheduler) tick(time.Time) (wait time.Duration, ok bool) {
	now := c.now()
	for shard, from := range c.timer.TakeDue(now.UnixMilli()) {
		for kind, longest := range c.kinds {
			err := c.scan(shard, kind, from, now.UnixMilli(), false)
			if err == nil && from == fromStart && longest != noLimit {
				err = c.scan(shard, kind, now.Add(longest).UnixMilli()+1, now.UnixMilli(), true)
			}
			if err != nil {
				c.report(err)
				time.AfterFunc(errorDelay, func() { c.timer.ScheduleNow(shard) })
			}
		}
	}
	c.mu.Lock()
	ready := c.ready
	c.ready = nil
	for _, t := range ready {
		t.started = true
	}
	c.mu.Unlock()
	for _, t := range ready {
		rest := c.start(t)
		c.running.Go(func() { c.run(t, rest) })
	}
	first := c.timer.Earliest()
	return max(0, time.UnixMilli(first).Sub(c.now())), first != 0
}

// scan offers the jobs that are due between from and now. If ahead is set, it offers all that follow from.
func (c *scheduler) scan(shard uint32, kind record.JobKind, from, now int64, ahead bool) error {
	return c.store.DueJobs(shard, kind, from, func(job store.DueJob) bool {
		if ahead {
			job.Due = fromStart
		} else if job.Due > now {
			c.timer.Schedule(shard, job.Due)
			return false
		}
		return c.offer(shard, job)
	})
}

// offer makes sure that a task will handle the job. It reports false if there is no room for any later job.
func (c *scheduler) offer(shard uint32, job store.DueJob) bool {
	key, lanes := c.classify(job)
	id := taskID{job.Object, key}
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tasks[id]; t != nil {
		t.again = t.started
		return true
	}
	lanes = append(lanes, laneID{limit: c.limit})
	for i, id := range lanes {
		// While a lane has skipped jobs, it takes no later ones, which could otherwise starve them.
		if l := c.all[id]; l != nil && (len(l.waiting) >= maxWaiting || l.skipped != nil) {
			if l.skipped == nil {
				l.skipped = make(map[uint32]int64)
			}
			if first, ok := l.skipped[shard]; !ok || job.Due < first {
				l.skipped[shard] = job.Due
			}
			return i < len(lanes)-1
		}
	}
	c.tasks[id] = &task{taskID: id, scheduler: c, lanes: lanes}
	c.acquireLocked(c.tasks[id])
	return true
}

// acquireLocked acquires the task's remaining lanes, until it has to wait for one.
func (c *scheduler) acquireLocked(t *task) {
	for ; t.held < len(t.lanes); t.held++ {
		id := t.lanes[t.held]
		l := c.all[id]
		if l == nil {
			l = new(lane)
			c.all[id] = l
		}
		if l.holders >= id.limit {
			l.waiting = append(l.waiting, t)
			return
		}
		l.holders++
	}
	c.ready = append(c.ready, t)
}

// releaseLocked passes on the task's lanes, except for the first keep of them.
func (c *scheduler) releaseLocked(t *task, keep int) {
	for t.held > keep {
		t.held--
		id := t.lanes[t.held]
		l := c.all[id]
		if len(l.waiting) > 0 {
			next := l.waiting[0]
			l.waiting[0], l.waiting = nil, l.waiting[1:]
			next.held++
			c.acquireLocked(next)
		} else if l.holders--; l.holders == 0 {
			delete(c.all, id)
		}
		if len(l.waiting) == 0 {
			for shard, due := range l.skipped {
				c.timer.Schedule(shard, due)
			}
			l.skipped = nil
		}
	}
	if len(c.ready) > 0 {
		c.timer.Wake()
	}
}

func (c *scheduler) run(t *task, rest func(context.Context) (bool, error)) {
	more, err := rest(c.stopping)
	if err != nil && c.timer.Owns(c.shardOf(t.object)) { // the next owner scans the shard
		c.report(err)
		select {
		case <-time.After(errorDelay):
		case <-c.stopping.Done():
		}
		more = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.releaseLocked(t, 0)
	if !more && !t.again {
		delete(c.tasks, t.taskID)
		return
	}
	next := &task{taskID: t.taskID, scheduler: c, lanes: t.lanes}
	c.tasks[t.taskID] = next
	c.acquireLocked(next)
	c.timer.Wake()
}

// report logs an error, unless it is one that a failover or an overload explains.
func (c *scheduler) report(err error) {
	for _, routine := range []error{
		actor.ErrOutcomeUnknown, actor.ErrRejected, actor.ErrOverloaded, actor.ErrStorageFull, actor.ErrNotOwner, actor.ErrClosing,
	} {
		if errors.Is(err, routine) {
			return
		}
	}
	c.logErrors.Do(func() { c.log.Error("could not process durable calls or named alarms", "error", err) })
}

// waitForClass is called before the task waits for code of a class, while it holds the given number of
// bytes. The task must call the result afterwards.
func (t *task) waitForClass(bytes int) (done func()) {
	c, weight := t.scheduler, int64(max(bytes, taskBytes))
	slow := make(chan bool, 1)
	timer := time.AfterFunc(slowTask, func() {
		admitted := c.slow.TryAcquire(weight)
		if admitted {
			c.mu.Lock()
			c.releaseLocked(t, max(0, len(t.lanes)-2))
			c.mu.Unlock()
		}
		slow <- admitted
	})
	return func() {
		if !timer.Stop() && <-slow {
			c.slow.Release(weight)
		}
	}
}
