package durable

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Limits on the deliveries of one node.
const (
	maxDeliveries         = 512
	maxReceiverDeliveries = 32   // to one object, whose mailbox they share with its clients
	maxReceiverTotal      = 256  // the same, including slow ones
	maxRetries            = 2048 // including slow ones, so that failing receivers leave room for others
	maxDeliveryCalls      = 64
	maxDeliveryBytes      = 64 << 10 // a delivery takes no further call above this size
)

// NewCall gives c its ID and time, and returns the job that sends it. c.From and c.To must be set.
func (s *Service) NewCall(jobs *writebuffer.Jobs, c *record.Call) (job record.Job, err error) {
	if c.ID, err = jobs.NextID(); err != nil {
		return job, err
	}
	_, retry, err := s.retryOf(c.From.ID, c.To.ID)
	c.Time, c.Since = s.cfg.Now().UnixMilli(), retry.Waited
	return record.Job{Key: record.JobCall.PeerKey(c.To.ID, c.ID.Number), Due: c.Time, Value: c.Append(nil)}, err
}

func (s *Service) retryOf(sender, receiver actor.ID) (record.Job, record.Retry, error) {
	job, err := s.cfg.Store.Job(sender, record.JobRetry.PeerKey(receiver))
	if err != nil {
		return job, record.Retry{}, err
	}
	retry, err := record.DecodeRetry(job.Value)
	return job, retry, err
}

// callPolicy has one task for each pair of sender and receiver.
func (s *Service) callPolicy() policy {
	return policy{
		kinds: map[record.JobKind]time.Duration{record.JobCall: 0, record.JobRetry: 2 * maxDelay},
		limit: maxDeliveries,
		classify: func(job store.DueJob) (record.JobKey, []laneID) {
			lanes := []laneID{{job.Key.Peer(), maxReceiverTotal}}
			if job.Key.Kind() == record.JobRetry {
				lanes = append(lanes, laneID{limit: maxRetries})
			}
			return record.JobCall.PeerKey(job.Key.Peer()), append(lanes, laneID{job.Key.Peer(), maxReceiverDeliveries})
		},
		start: func(t *task) func(context.Context) (bool, error) {
			return (&outbox{service: s, task: t}).deliver
		},
	}
}

// outbox is the oldest calls of one sender to one receiver, during one delivery.
type outbox struct {
	service   *Service
	task      *task
	ownership uint64

	retryJob record.Job
	retry    record.Retry
	jobs     []record.Job
	first    *record.Call
	bytes    int
	more     bool // there are later calls
}

// deliver makes one attempt, and commits its result.
func (o *outbox) deliver(ctx context.Context) (more bool, err error) {
	s, sender := o.service, o.task.object
	if o.ownership, err = s.cfg.Committer.Ownership(sender); err != nil {
		return false, err
	}
	if o.retryJob, o.retry, err = s.retryOf(sender, o.task.key.Peer()); err != nil || !isDue(o.retryJob.Due, s.cfg.Now()) {
		return false, err
	}
	if err := o.load(); err != nil || len(o.jobs) == 0 && o.retryJob.Value == nil {
		return false, err
	}
	s.cfg.Budget.Add(membudget.Objects, int64(o.bytes))
	defer s.cfg.Budget.Add(membudget.Objects, -int64(o.bytes))
	began := time.Now()
	var reply record.DeliveryReply
	if len(o.jobs) > 0 {
		if reply, err = o.send(ctx); err != nil {
			return false, err
		}
	}
	changes, more, err := o.settle(reply, time.Since(began))
	if err != nil {
		return false, err
	}
	err = s.commit(ctx, sender, o.ownership, changes...)
	return more && err == nil, err
}

// load reads the calls of the next delivery. After a failed attempt that is only the first, so that it is
// known which call fails.
func (o *outbox) load() error {
	var decodeErr error
	err := o.service.cfg.Store.Jobs(o.task.object, store.JobRange(o.task.key), func(job record.Job) bool {
		o.more = len(o.jobs) >= maxDeliveryCalls || o.bytes >= maxDeliveryBytes || len(o.jobs) > 0 && o.retry.Attempts > 0
		var c *record.Call
		if !o.more {
			c, decodeErr = record.DecodeCall(job.Value)
		}
		if o.first == nil {
			o.first = c
		}
		if o.more = o.more || decodeErr != nil || c.ID.Stream != o.first.ID.Stream; !o.more {
			o.jobs, o.bytes = append(o.jobs, job), o.bytes+len(job.Value)
		}
		return !o.more
	})
	if err != nil {
		return err
	}
	return decodeErr
}

// left returns how long a call of the outbox may still be retried.
func (o *outbox) left(c *record.Call) time.Duration { return c.RetryFor - (o.retry.Waited - c.Since) }

// send delivers the calls, or cancels the first if it has expired. An error concerns the sender's node. If
// the receiver cannot be reached, the reply says so.
func (o *outbox) send(ctx context.Context) (record.DeliveryReply, error) {
	s := o.service
	d := &record.Delivery{Op: record.DeliveryRun, Peer: o.task.object, Time: s.cfg.Now().UnixNano()}
	for _, job := range o.jobs {
		d.Calls = append(d.Calls, job.Value)
	}
	if err := s.prove(ctx, o.task.object, o.ownership); err != nil {
		return record.DeliveryReply{}, err
	}
	expired := o.retry.Attempts > 0 && o.left(o.first) <= 0
	if expired {
		d.Op = record.DeliveryCancel
	}
	defer o.task.waitForClass(o.bytes)()
	reply, err := s.exchange(ctx, o.first.To, d)
	if err != nil && expired { // a single failover should not leave the outcome unknown
		reply, err = s.exchange(ctx, o.first.To, d)
	}
	switch {
	case ctx.Err() != nil:
		return reply, context.Cause(ctx)
	case err != nil && expired:
		reply.Failure = record.Failure{Code: actor.FailureExpired, Unknown: true}
	case err != nil:
		reply.Error = reasonOf(err)
	}
	if reply.Failure.Code == actor.FailureExpired && reply.Failure.Message == "" {
		reply.Failure.Message = o.retry.Error
	}
	return reply, nil
}

// settle returns the changes that record a reply, and whether further calls are due at once.
func (o *outbox) settle(reply record.DeliveryReply, took time.Duration) (changes []record.JobChange, more bool, err error) {
	s, rest := o.service, o.jobs[reply.Done:]
	for _, job := range o.jobs[:reply.Done] {
		changes = append(changes, record.JobChange{Job: record.Job{Key: job.Key}})
		s.cfg.Events.Call(events.CallDone)
	}
	retry := o.retry
	if reply.Done > 0 || reply.Failure.Code != "" && reply.Failure.Code != actor.FailureExpired {
		retry = record.Retry{Waited: retry.Waited}
	}
	var next *record.Call
	if len(rest) > 0 {
		if next, err = record.DecodeCall(rest[0].Value); err != nil {
			return nil, false, err
		}
	}
	due := s.cfg.Now().UnixMilli()
	switch {
	case next != nil && reply.Failure.Code != "":
		changes = append(changes, // unless an operator has discarded the call
			record.JobChange{Job: s.failedJob(*next, reply.Failure), If: rest[0].Unchanged()}, record.JobChange{Job: record.Job{Key: rest[0].Key}})
		rest = rest[1:]
	case next != nil && reply.Error != "":
		due = s.postpone(&retry, next, reply.Error, took, o.left(next))
		return append(changes, record.JobChange{Job: record.Job{Key: o.retryJob.Key, Due: due, Value: retry.Append(nil)}}), false, nil
	}
	// The record of failed attempts stays while there are calls, because their time limits refer to it.
	if more = o.more || len(rest) > 0; o.retryJob.Value != nil {
		job := record.Job{Key: o.retryJob.Key}
		if more {
			job.Due, job.Value = due, retry.Append(nil)
		}
		changes = append(changes, record.JobChange{Job: job})
	}
	return changes, more, nil
}
