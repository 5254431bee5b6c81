package host

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// A round of deletions starts when the previous one has committed, so the sweeper keeps up with any
// rate of requests. It pauses only if it has caught up, so that a batch deletes many keys.
const (
	sweepKeys     = 512 // limit on keys per shard in one round, and on batches in flight
	sweepInterval = time.Second
)

// idempotencySweeper deletes idempotency records that have expired according to the owner's clock. A delete
// applies only if the record's expiry time is unchanged, so it can safely race with the object's own batches.
type idempotencySweeper struct {
	// Immutable.
	quota     idempotency.Quota
	ttl       time.Duration // of chosen keys
	secret    []byte        // the cluster's ID secret
	store     *store.Store
	committer *batchCommitter
	log       *slog.Logger
	timer     *schedule.ShardTimer
	clock     Clock

	mu        sync.Mutex // guards the following fields
	pending   int        // batches in flight; the next round waits for them
	notBefore time.Time  // earliest start of the next round
}

func (k *idempotencySweeper) start() { k.timer.Start(k.sweep) }

// sweep runs one round and returns the delay until the next, if one is scheduled.
func (k *idempotencySweeper) sweep(now time.Time) (wait time.Duration, ok bool) {
	if !k.clock.Trusted() {
		return 0, false // Host.ClockChanged wakes the timer
	}
	if k.ready(now) {
		due, caughtUp := k.timer.TakeDue(now.UnixMilli()), true
		for shard := range due {
			caughtUp = k.sweepShard(shard, now.UnixMilli()) && caughtUp
		}
		if len(due) > 0 && caughtUp {
			k.mu.Lock()
			k.notBefore = now.Add(sweepInterval)
			k.mu.Unlock()
		}
	}
	first := k.timer.Earliest()
	k.mu.Lock()
	defer k.mu.Unlock()
	if first == 0 || k.pending > 0 {
		return 0, false
	}
	return max(0, time.Until(time.UnixMilli(first)), time.Until(k.notBefore)), true
}

func (k *idempotencySweeper) ready(now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.pending == 0 && !now.Before(k.notBefore)
}

// sweepShard deletes a shard's expired keys, or postpones that if too many batches are in flight. It
// reports false if expired keys remain.
func (k *idempotencySweeper) sweepShard(shard uint32, ms int64) (caughtUp bool) {
	k.mu.Lock()
	full := k.pending >= sweepKeys
	k.mu.Unlock()
	if full {
		k.timer.Schedule(shard, ms)
		return false
	}
	expired, next, err := k.store.ExpiredKeys(shard, ms, sweepKeys)
	if err != nil {
		k.log.Error("could not read expired idempotency keys", "shard", shard, "error", err)
		k.timer.Schedule(shard, ms+time.Minute.Milliseconds())
		return true
	}
	if len(expired) == 0 {
		if next != 0 {
			k.timer.Schedule(shard, next)
		}
		return true
	}
	batches := make(map[actor.ID]*record.Batch)
	for _, key := range expired {
		if batches[key.Object] == nil {
			batches[key.Object] = &record.Batch{Object: key.Object, Cleanup: true}
		}
		b := batches[key.Object]
		b.Idempotency = append(b.Idempotency, record.IdempotencyChange{Op: record.IdempotencyExpired, Key: key.Key, Expires: key.Expires})
	}
	k.mu.Lock()
	k.pending += len(batches)
	k.mu.Unlock()
	for _, b := range batches {
		k.commit(shard, b)
	}
	return len(expired) < sweepKeys
}

func (k *idempotencySweeper) commit(shard uint32, b *record.Batch) {
	ownership, err := k.committer.Ownership(b.Object)
	if err != nil {
		k.swept(shard, err)
		return
	}
	k.committer.write(ownership, b, func(err error) { k.swept(shard, err) })
}

// swept is called with the outcome of a batch of deletes. It schedules another scan of the shard,
// which retries any deletes that failed.
func (k *idempotencySweeper) swept(shard uint32, err error) {
	k.mu.Lock()
	k.pending--
	over := k.pending == 0
	k.mu.Unlock()
	again := time.Now()
	if err != nil {
		again = again.Add(transientRetryDelay)
	}
	k.timer.Schedule(shard, again.UnixMilli())
	if over {
		k.timer.Wake()
	}
}

// rewrite passes an object's idempotency records to change, some at a time, and commits the changes that
// it returns. It reports whether there were any.
func (k *idempotencySweeper) rewrite(
	object actor.ID, change func([]record.IdempotencyChange) []record.IdempotencyChange, commit func(*record.Batch) error,
) (changed bool, err error) {
	for after := ""; ; {
		page, err := k.store.IdempotencyRecords(object, after, sweepKeys)
		if err != nil || len(page) == 0 {
			return changed, err
		}
		after = page[len(page)-1].Key
		if page = change(page); len(page) == 0 {
			continue
		}
		if err := commit(&record.Batch{Object: object, Idempotency: page}); err != nil {
			return true, err
		}
		changed = true
	}
}

// omitResponses returns the changes that delete the responses of records.
func omitResponses(records []record.IdempotencyChange) []record.IdempotencyChange {
	records = slices.DeleteFunc(records, func(c record.IdempotencyChange) bool {
		return c.Response == nil || string(c.Response) == record.ResponseOmitted
	})
	for i := range records {
		records[i].Response = []byte(record.ResponseOmitted)
	}
	return records
}

// ClearIdempotencyKeys durably deletes an object's chosen idempotency keys, except those of running
// requests. A retry with a deleted key runs again. It returns ErrNotOwner if another node owns the
// object.
func (h *Host) ClearIdempotencyKeys(ctx context.Context, target record.Target) error {
	ownership, err := h.committer.Ownership(target.ID)
	if err != nil {
		return err
	}
	_, err = h.keys.rewrite(target.ID, func(records []record.IdempotencyChange) []record.IdempotencyChange {
		records = slices.DeleteFunc(records, func(c record.IdempotencyChange) bool { return idempotency.IsTimed(c.Key) })
		for i, c := range records {
			records[i] = record.IdempotencyChange{Op: record.IdempotencyExpired, Key: c.Key, Expires: c.Expires}
		}
		act := h.activations.get(target.ID)
		if act == nil {
			return records
		}
		// A running request needs its record in case it is interrupted. If the request finishes
		// meanwhile, its record gets a new expiry time, so the conditional delete skips it.
		act.mu.Lock()
		defer act.mu.Unlock()
		return slices.DeleteFunc(records, func(c record.IdempotencyChange) bool { return act.writes.Requests.Find(c.Key) != nil })
	}, func(b *record.Batch) error {
		b.Cleanup = true
		outcome := make(chan error, 1)
		h.committer.write(ownership, b, func(err error) { outcome <- err })
		select {
		case err := <-outcome:
			return err
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(ctx))
		}
	})
	if err != nil {
		return fmt.Errorf("actor: clear the idempotency keys of %s: %w", target.ID, err)
	}
	return nil
}
