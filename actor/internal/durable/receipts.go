package durable

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

const (
	// receiptPeriod is the shortest time from the last use of a receipt until its sender is asked about
	// it, and from its release until its deletion.
	receiptPeriod = 10 * time.Minute

	maxCleanups     = 128 // objects at a time
	cleanupReceipts = 256 // per batch
	cleanupQueries  = 8   // at a time, per object
)

// receiptPolicy has one task for all receipts of an object.
func (s *Service) receiptPolicy() policy {
	return policy{
		kinds:    map[record.JobKind]time.Duration{record.JobReceipt: 3 * receiptPeriod},
		limit:    maxCleanups,
		classify: func(store.DueJob) (record.JobKey, []laneID) { return record.JobReceipt.Key(""), nil },
		start: func(t *task) func(context.Context) (bool, error) {
			return func(ctx context.Context) (bool, error) { return false, s.cleanReceipts(ctx, t.object) }
		},
	}
}

// cleanReceipts deletes the object's due receipts that are released, and asks the senders of the others.
func (s *Service) cleanReceipts(ctx context.Context, object actor.ID) error {
	ownership, err := s.cfg.Committer.Ownership(object)
	if err != nil {
		return err
	}
	for rest := store.JobRange(record.JobReceipt.Key("")); ; {
		var due []record.Job
		now := s.cfg.Now()
		err := s.cfg.Store.Jobs(object, rest, func(job record.Job) bool {
			if job.Due <= now.UnixMilli() || job.Due > now.Add(3*receiptPeriod).UnixMilli() {
				due = append(due, job)
			}
			return len(due) < cleanupReceipts
		})
		if err != nil || len(due) == 0 {
			return err
		}
		rest.From = string(slices.Concat([]byte(due[len(due)-1].Key), []byte{0}))
		changes := make([]record.JobChange, len(due))
		var queries errgroup.Group
		queries.SetLimit(cleanupQueries)
		for i, job := range due {
			queries.Go(func() (err error) {
				changes[i].If = job.Unchanged()
				changes[i].Job, err = s.ageReceipt(ctx, object, job)
				return err
			})
		}
		if err := queries.Wait(); err != nil {
			return err
		}
		if err := s.commit(ctx, object, ownership, changes...); err != nil {
			return err
		}
	}
}

// ageReceipt returns what takes the place of a due receipt. If the sender does not answer, it is asked again later.
func (s *Service) ageReceipt(ctx context.Context, object actor.ID, job record.Job) (record.Job, error) {
	receipt, err := record.DecodeReceipt(job.Value)
	if err != nil || receipt.Released {
		return record.Job{Key: job.Key}, err
	}
	sender := record.Target{Class: receipt.Class, ID: job.Key.Peer()}
	reply, err := s.exchange(ctx, sender, &record.Delivery{Op: record.DeliveryQuery, Peer: object, Number: receipt.Number})
	receipt.Released = err == nil && !reply.Pending
	return record.Job{Key: job.Key, Due: receiptDue(object, s.cfg.Now()), Value: receipt.Append(nil)}, context.Cause(ctx)
}

// hasCalls answers a query at the sender's owner.
func (s *Service) hasCalls(ctx context.Context, sender actor.ID, ownership uint64, query *record.Delivery) (pending bool, err error) {
	err = s.cfg.Store.Jobs(sender, store.JobRange(record.JobCall.PeerKey(query.Peer)), func(first record.Job) bool {
		pending = first.Key.Number() <= query.Number
		return false
	})
	if err != nil {
		return false, err
	}
	return pending, s.prove(ctx, sender, ownership)
}
