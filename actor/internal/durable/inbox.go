package durable

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// maxDeliveryAge is how long after its time a delivery may run a call that has no receipt. It is well
	// below receiptPeriod, so a delivery that was delayed is refused before its receipt can be gone.
	maxDeliveryAge = 5 * time.Minute
	// deliveryTime is how long a delivery starts further calls. It then replies, so that the sender can
	// record the progress.
	deliveryTime = time.Second
)

// Errors that make the sender try again.
var (
	errInProgress = errors.New("an earlier attempt is still running")
	errStale      = errors.New("the attempt took too long to arrive, or the clocks of the two nodes differ")
	errLost       = errors.New("the writes of the previous call were lost")
)

// deliverySet holds the pairs of receiver and sender that have a delivery in progress.
type deliverySet struct {
	mu    sync.Mutex // guards pairs; leaf lock
	pairs map[[2]actor.ID]struct{}
}

func (d *deliverySet) add(pair [2]actor.ID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pairs == nil {
		d.pairs = make(map[[2]actor.ID]struct{})
	}
	_, present := d.pairs[pair]
	d.pairs[pair] = struct{}{}
	return !present
}

func (d *deliverySet) remove(pair [2]actor.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.pairs, pair)
}

// inbox is a delivery at the owner of its receiver.
type inbox struct {
	service  *Service
	receiver record.Target
	key      record.JobKey // of the receipt
	calls    []*record.Call
	sent     time.Time // by the sender's clock
	began    time.Time
}

func (s *Service) receive(ctx context.Context, to record.Target, ownership uint64, d *record.Delivery, bytes int,
) (reply record.DeliveryReply, err error) {
	in := &inbox{service: s, receiver: to, sent: time.Unix(0, d.Time), began: time.Now(), calls: make([]*record.Call, len(d.Calls))}
	for i, data := range d.Calls {
		if in.calls[i], err = record.DecodeCall(data); err != nil {
			return reply, err
		}
	}
	in.key = record.JobReceipt.PeerKey(d.Peer, in.calls[0].ID.Stream)
	pair := [2]actor.ID{to.ID, d.Peer}
	if !s.deliveries.add(pair) {
		return record.DeliveryReply{Error: errInProgress.Error()}, nil
	}
	defer s.deliveries.remove(pair)
	s.cfg.Budget.Add(membudget.Objects, int64(bytes))
	defer s.cfg.Budget.Add(membudget.Objects, -int64(bytes))
	s.awaitClock(ctx, d.Time)
	if d.Op == record.DeliveryCancel {
		return in.cancel(ctx, ownership)
	}
	if reply, err = in.run(ctx); err != nil && !leaving(err) {
		return record.DeliveryReply{Error: reasonOf(err)}, nil
	}
	return reply, err
}

// run runs the calls one after another. Only the last one that it runs waits for its commit.
func (in *inbox) run(ctx context.Context) (reply record.DeliveryReply, err error) {
	for i, c := range in.calls {
		if ctx.Err() != nil {
			return reply, actor.ErrCallerLeft
		}
		l := &receiptLedger{inbox: in, index: i}
		a := newAttempt(events.Call, c, l)
		a.Delivered = true
		if err := in.service.cfg.Post(in.receiver, a); err != nil {
			return reply, err
		}
		if err := in.service.wait(a); err != nil {
			return reply, err
		}
		if errors.Is(a.err, errLost) {
			return reply, a.err
		}
		if reply.Failure = a.failure; a.err != nil {
			reply.Error = clip(a.err.Error())
		} else if a.progress == record.ProgressDone {
			reply.Done++
		}
		if l.last {
			break
		}
	}
	return reply, nil
}

// cancel makes the first call fail unless it has an outcome. It needs no activation, so it works for a
// receiver that cannot run.
func (in *inbox) cancel(ctx context.Context, ownership uint64) (reply record.DeliveryReply, err error) {
	s, c := in.service, in.calls[0]
	for {
		job, err := s.cfg.Store.Job(in.receiver.ID, in.key)
		if err != nil {
			return reply, err
		}
		progress, failure, err := in.progressOf(job, c)
		if err != nil {
			return reply, err
		}
		if progress >= record.ProgressDone {
			if reply.Failure = failure; progress == record.ProgressDone {
				reply.Done = 1
			}
			return reply, s.prove(ctx, in.receiver.ID, ownership)
		}
		failure = record.Failure{Code: actor.FailureExpired, Unknown: progress != record.ProgressNone}
		// An activation that has ended may still have a batch in flight, so the receipt is read again.
		change := record.JobChange{Job: in.receipt(c, record.ProgressFailed, failure), If: job.Unchanged()}
		if err := s.commit(ctx, in.receiver.ID, ownership, change); err != nil {
			return reply, err
		}
	}
}

// progressOf returns what a receipt says about a call.
func (in *inbox) progressOf(job record.Job, c *record.Call) (record.Progress, record.Failure, error) {
	receipt, err := record.DecodeReceipt(job.Value)
	switch {
	case err != nil:
	case job.Value == nil && in.service.cfg.Now().Sub(in.sent) > maxDeliveryAge:
		err = errStale
	case receipt.Number > c.ID.Number:
		return record.ProgressDone, record.Failure{}, nil
	case receipt.Number == c.ID.Number:
		return receipt.Progress, receipt.Failure, nil
	}
	return record.ProgressNone, record.Failure{}, err
}

func (in *inbox) receipt(c *record.Call, progress record.Progress, failure record.Failure) record.Job {
	receipt := record.Receipt{Class: c.From.Class, Number: c.ID.Number, Progress: progress, Failure: failure}
	return record.Job{Key: in.key, Due: receiptDue(in.receiver.ID, in.service.cfg.Now()), Value: receipt.Append(nil)}
}

// receiptDue returns a time one to two periods from now. The receipts of an object fall due together, so
// that one batch handles them, and those of different objects are spread over the period.
func receiptDue(object actor.ID, now time.Time) int64 {
	period := receiptPeriod.Milliseconds()
	offset := int64(binary.BigEndian.Uint32(object[len(object)-4:])) % period
	return (now.UnixMilli()-offset)/period*period + offset + 2*period
}

// receiptLedger keeps the progress of one call of a delivery in the receipt.
type receiptLedger struct {
	inbox *inbox
	index int
	jobs  *writebuffer.Jobs
	last  bool // the delivery ends with this call
}

func (l *receiptLedger) open(a *Attempt, _ record.Target, jobs *writebuffer.Jobs) (run bool, err error) {
	l.jobs = jobs
	job, err := jobs.Get(l.inbox.key)
	if err != nil {
		return false, err
	}
	if l.index > 0 && !l.inbox.service.cfg.Fault.Has(fault.LateReceipt) {
		if before, _, err := l.inbox.progressOf(job, l.inbox.calls[l.index-1]); err != nil || before != record.ProgressDone {
			return false, errLost
		}
	}
	a.progress, a.failure, err = l.inbox.progressOf(job, a.Call)
	return err == nil, err
}

func (l *receiptLedger) note(a *Attempt) {
	job := l.inbox.receipt(a.Call, a.progress, a.failure)
	if s := l.inbox.service; s.cfg.Fault.Has(fault.LateReceipt) {
		s.commitApart(l.inbox.receiver.ID, job)
		return
	}
	l.jobs.Note(job)
}

func (l *receiptLedger) close(a *Attempt) bool {
	l.last = a.progress != record.ProgressDone || l.index == len(l.inbox.calls)-1 || time.Since(l.inbox.began) > deliveryTime
	return l.last
}
