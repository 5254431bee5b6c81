package durable

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// listedKinds are the kinds of jobs that hold a call.
const listedKinds = string(record.JobAlarm) + string(record.JobCall) + string(record.JobDead) + string(record.JobFailure)

// Oldest returns a shard's first jobs of a kind by due time, at most limit of them. For calls and dead
// letters those are the oldest. The caller must prove its ownership of the shard afterwards.
func (s *Service) Oldest(shard uint32, kind record.JobKind, limit int) (calls []record.StoredCall, err error) {
	var failure error
	err = s.cfg.Store.DueJobs(shard, kind, fromStart, func(due store.DueJob) bool {
		var job record.Job
		if job, failure = s.cfg.Store.Job(due.Object, due.Key); failure == nil && job.Value != nil {
			var c record.StoredCall
			c, failure = s.describe(due.Object, job)
			calls = append(calls, c)
		}
		return failure == nil && len(calls) < limit
	})
	if err != nil {
		return nil, err
	}
	return calls, failure
}

// Visit visits an object's named alarms, pending calls, dead letters and failed calls, in that order, until
// visit returns false. It starts after the job with the given key, which may be empty.
func (s *Service) Visit(object actor.ID, after record.JobKey, visit func(record.StoredCall) bool) error {
	var failure error
	r := store.Range{From: string(after) + "\x00", To: string(record.JobRetry), HasTo: true}
	err := s.cfg.Store.Jobs(object, r, func(job record.Job) bool {
		if !slices.Contains([]byte(listedKinds), byte(job.Key.Kind())) {
			return true
		}
		var c record.StoredCall
		c, failure = s.describe(object, job)
		return failure == nil && visit(c)
	})
	if err != nil {
		return err
	}
	return failure
}

func (s *Service) describe(object actor.ID, job record.Job) (record.StoredCall, error) {
	call, err := record.DecodeCall(job.Value)
	if err != nil {
		return record.StoredCall{}, err
	}
	c := record.StoredCall{Call: *call, Job: job, Next: job.Due}
	switch job.Key.Kind() {
	case record.JobAlarm:
		c.From.ID, c.Alarm = object, string(job.Key[1:])
	case record.JobCall:
		var retry record.Job
		retry, c.Retry, err = s.retryOf(object, c.To.ID)
		c.Next = max(c.Next, retry.Due)
	case record.JobDead:
		c.Next = 0
	default:
	}
	return c, err
}

// operatorChanges limits the size of an operator's batches, in which each call may have a large argument.
const operatorChanges = 64

// Change retries or discards those of an object's calls that match, and returns their number. A retry
// runs a dead letter again as a new call, and ends the delay after a failed attempt of any other call. It
// never runs an alarm early. A call that is running when it is discarded still completes.
func (s *Service) Change(ctx context.Context, object actor.ID, discard bool, match func(record.StoredCall) bool) (changed int, err error) {
	ownership, err := s.cfg.Committer.Ownership(object)
	if err != nil {
		return 0, err
	}
	made := make(map[record.CallID]bool) // the failure jobs that retry dead letters, which a later page meets
	for after := record.JobKey(""); ; {
		var page []record.StoredCall
		err := s.Visit(object, after, func(c record.StoredCall) bool {
			if after = c.Job.Key; !made[c.ID] && match(c) {
				page = append(page, c)
			}
			return len(page) < operatorChanges
		})
		if err != nil {
			return changed, err
		}
		if len(page) == 0 {
			return changed, s.prove(ctx, object, ownership)
		}
		var changes []record.JobChange
		for _, c := range page {
			more, err := s.changesFor(object, c, discard)
			if err != nil {
				return changed, err
			}
			if changes = append(changes, more...); c.Job.Key.Kind() == record.JobDead && !discard {
				made[c.ID] = true
			}
		}
		if len(changes) > 0 {
			if err := s.commit(ctx, object, ownership, changes...); err != nil {
				return changed, err
			}
		}
		changed += len(page)
	}
}

func (s *Service) changesFor(object actor.ID, c record.StoredCall, discard bool) (changes []record.JobChange, err error) {
	job, now := c.Job, s.alarmTime().UnixMilli()
	change := func(to, from record.Job) {
		changes = append(changes, record.JobChange{Job: to, If: from.Unchanged()})
	}
	if job.Key.Kind() == record.JobCall { // the next call need not wait for the delay either
		retry, _, err := s.retryOf(object, c.To.ID)
		if err != nil {
			return nil, err
		}
		if retry.Value != nil {
			change(record.Job{Key: retry.Key, Due: now, Value: retry.Value}, retry)
		}
	}
	switch kind := job.Key.Kind(); {
	case discard:
		change(record.Job{Key: job.Key}, job)
	case kind == record.JobDead:
		again := c.Call
		again.Failure, again.Retry, again.Progress = record.Failure{}, record.Retry{}, record.ProgressNone
		change(record.Job{Key: record.JobFailure.CallKey(&again), Due: now, Value: again.Append(nil)}, job)
		change(record.Job{Key: job.Key}, job)
	case kind != record.JobCall && c.Retry.Attempts > 0:
		change(record.Job{Key: job.Key, Due: now, Value: job.Value}, job)
	}
	return changes, nil
}

// Ages returns the ages of the oldest pending call and the oldest dead letter of the owned shards. A result
// is 0 only if there is none.
func (s *Service) Ages() (pending, dead time.Duration, err error) {
	now := s.cfg.Now()
	for _, shard := range s.calls.timer.Owned() {
		for kind, oldest := range map[record.JobKind]*time.Duration{record.JobCall: &pending, record.JobDead: &dead} {
			err := s.cfg.Store.DueJobs(shard, kind, fromStart, func(first store.DueJob) bool {
				*oldest = max(*oldest, now.Sub(time.UnixMilli(first.Due)), time.Millisecond)
				return false
			})
			if err != nil {
				return 0, 0, err
			}
		}
	}
	return pending, dead, nil
}
