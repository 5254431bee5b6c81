package durable

import (
	"context"
	"encoding/json"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// A local job runs in the object that stores it. It is a named alarm, or a call that has failed.

// Limits on the local jobs of one node that run at a time.
const (
	maxLocalJobs   = 512
	maxObjectJobs  = 32
	maxObjectTotal = 256 // including slow ones
)

// alarmTime returns the time by which local jobs are due. An alarm is early neither by this node's clock
// nor by that of the cluster.
func (s *Service) alarmTime() time.Time {
	own, cluster := time.Now().Round(0), s.cfg.Now()
	if own.Before(cluster) {
		return own
	}
	return cluster
}

// localPolicy has one task for each job.
func (s *Service) localPolicy() policy {
	return policy{
		kinds: map[record.JobKind]time.Duration{record.JobAlarm: noLimit, record.JobFailure: 2 * maxDelay},
		limit: maxLocalJobs,
		classify: func(job store.DueJob) (record.JobKey, []laneID) {
			return job.Key, []laneID{{job.Object, maxObjectTotal}, {job.Object, maxObjectJobs}}
		},
		start: func(t *task) func(context.Context) (bool, error) {
			l := &localJob{service: s, task: t, began: time.Now()}
			err := l.post()
			return func(ctx context.Context) (bool, error) {
				if err != nil || l.attempt == nil {
					return false, err
				}
				return false, l.await(ctx)
			}
		},
	}
}

// localJob is one attempt of a local job, and its ledger.
type localJob struct {
	// Immutable after post.
	service   *Service
	task      *task
	began     time.Time
	ownership uint64
	job       record.Job
	attempt   *Attempt // nil if the job is not due

	// Guarded by the activation's lock.
	object record.Target
	jobs   *writebuffer.Jobs
	stop   func() (replaced bool) // nil unless the job is watched
}

// post queues the attempt, if the job is due.
func (l *localJob) post() (err error) {
	s, object := l.service, l.task.object
	if l.ownership, err = s.cfg.Committer.Ownership(object); err != nil {
		return err
	}
	if l.job, err = s.cfg.Store.Job(object, l.task.key); err != nil || l.job.Value == nil {
		return err
	}
	isAlarm, now := l.job.Key.Kind() == record.JobAlarm, s.alarmTime()
	if isAlarm && l.job.Due > now.UnixMilli() || !isDue(l.job.Due, now) {
		return nil
	}
	c, err := record.DecodeCall(l.job.Value)
	if err != nil {
		return err
	}
	a, target := newAttempt(events.Call, c, l), c.From
	if isAlarm {
		a.Kind, target = events.NamedAlarm, record.Target{ID: object}
	}
	if c.Failure.Code != "" {
		a.Method = c.OnFailure
		if a.Argument, err = json.Marshal(c.Report()); err != nil {
			return err
		}
	}
	l.attempt = a
	if err := s.cfg.Post(target, a); err != nil {
		a.Finish(err)
	}
	return nil
}

// await waits for the attempt, and postpones the job if it must be repeated.
func (l *localJob) await(ctx context.Context) error {
	s, object := l.service, l.task.object
	done := l.task.waitForClass(len(l.job.Value))
	failure := s.wait(l.attempt)
	done()
	if failure == nil {
		failure = l.attempt.err
	} else if leaving(failure) {
		return failure
	}
	if failure == nil {
		return nil
	}
	job, err := s.cfg.Store.Job(object, l.job.Key) // the attempt may have stored its progress
	if err != nil || job.Value == nil {
		return err
	}
	c, err := record.DecodeCall(job.Value)
	if err != nil || c.ID != l.attempt.Call.ID {
		return err
	}
	next := record.Job{Key: job.Key}
	next.Due = s.postpone(&c.Retry, l.described(c, record.Target{ID: object}), reasonOf(failure), time.Since(l.began), retryLeft(c))
	next.Value = c.Append(nil)
	return s.commit(ctx, object, l.ownership, record.JobChange{Job: next, If: job.Unchanged()})
}

// retryLeft returns how long a local job may still be retried.
func retryLeft(c *record.Call) time.Duration {
	if c.Failure.Code != "" {
		return actor.DefaultRetryFor - c.Retry.Waited // the limit of the call does not apply to its failure method
	}
	return c.RetryFor - c.Retry.Waited
}

// described returns a copy of c with the fields that a JobAlarm omits.
func (l *localJob) described(c *record.Call, object record.Target) *record.Call {
	whole := *c
	if l.job.Key.Kind() == record.JobAlarm {
		whole.From, whole.Alarm = object, string(l.job.Key[1:])
	}
	return &whole
}

func (l *localJob) open(a *Attempt, object record.Target, jobs *writebuffer.Jobs) (run bool, err error) {
	l.object, l.jobs = object, jobs
	job, err := jobs.Get(l.job.Key)
	if err != nil || job.Unchanged() != l.job.Unchanged() {
		return false, err // the commit of the change starts another task
	}
	c := a.Call
	if c.Failure.Code == "" && c.To != (record.Target{}) {
		return false, l.resend(*c)
	}
	a.progress, l.stop = c.Progress, jobs.Watch(job.Key)
	if c.Progress != record.ProgressWritten && c.Retry.Attempts > 0 && retryLeft(c) <= 0 {
		a.fail(actor.FailureExpired, c.Retry.Error)
	}
	return true, nil
}

// resend sends a dead letter again. Only the sender's activation can number a call.
func (l *localJob) resend(c record.Call) error {
	job, err := l.service.NewCall(l.jobs, &c)
	if err == nil {
		l.jobs.Write(job)
		l.jobs.Note(record.Job{Key: l.job.Key})
	}
	return err
}

func (l *localJob) note(a *Attempt) {
	job := record.Job{Key: l.job.Key}
	if a.progress < record.ProgressDone {
		c := *a.Call
		c.Progress = a.progress
		job.Due, job.Value = l.job.Due, c.Append(nil)
	}
	l.jobs.Note(job)
}

func (l *localJob) close(a *Attempt) bool {
	if l.stop == nil {
		return true
	}
	s, c := l.service, l.described(a.Call, l.object)
	if l.stop() {
		a.err = nil // an alarm that was replaced or removed is not retried
	}
	switch {
	case a.progress == record.ProgressDone:
		s.cfg.Events.Call(events.CallDone)
	case a.progress != record.ProgressFailed:
	case c.Failure.Code == "":
		l.jobs.Note(s.failedJob(*c, a.failure))
	default:
		c.Retry.Error = c.OnFailure + ": " + a.failure.Code + ": " + a.failure.Message
		l.jobs.Note(s.deadLetter(c))
	}
	return true
}
