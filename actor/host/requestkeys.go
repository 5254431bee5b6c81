package host

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Rate limits for deleting expired idempotency keys.
const (
	sweepKeys     = 256                    // keys per shard and round; also limits batches in flight
	sweepInterval = 100 * time.Millisecond // between rounds
)

// idempotencySweeper deletes expired idempotency records, by the owner's clock. Each delete is
// conditional on the record's expiry, so it needs no ordering with the object's own batches.
type idempotencySweeper struct {
	// Immutable.
	limits    idempotency.Limits
	secret    []byte // the cluster's ID secret
	store     *store.Store
	committer *batchCommitter
	log       *slog.Logger
	timer     *schedule.Timer

	mu        sync.Mutex // guards the following fields
	pending   int        // batches in flight; the next round waits for them
	notBefore time.Time  // earliest start of the next round
}

// start sweeps in the background until the timer is closed.
func (k *idempotencySweeper) start() { k.timer.Start(k.sweep) }

// clientOf returns the client against whose share a request's key counts.
func (k *idempotencySweeper) clientOf(r *http.Request) record.ClientID {
	return idempotency.ClientID(k.secret, requestmeta.ClientIP(r.Context()))
}

// sweep runs one round and returns the delay until the next, if one is scheduled.
func (k *idempotencySweeper) sweep(now time.Time) (wait time.Duration, ok bool) {
	if k.ready(now) {
		for _, shard := range k.timer.TakeDue(now.UnixMilli()) {
			k.sweepShard(shard, now.UnixMilli())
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

// sweepShard deletes expired keys of a shard, or postpones the shard if the round is full.
func (k *idempotencySweeper) sweepShard(shard uint32, ms int64) {
	k.mu.Lock()
	full := k.pending >= sweepKeys
	k.mu.Unlock()
	if full {
		k.timer.Schedule(shard, ms)
		return
	}
	expired, next, err := k.store.ExpiredKeys(shard, ms, sweepKeys)
	if err != nil {
		k.log.Error("could not read expired idempotency keys", "shard", shard, "error", err)
		k.timer.Schedule(shard, ms+time.Minute.Milliseconds())
		return
	}
	if len(expired) == 0 {
		if next != 0 {
			k.timer.Schedule(shard, next)
		}
		return
	}
	batches := make(map[actor.ID]*record.Batch)
	for _, key := range expired {
		if batches[key.Object] == nil {
			batches[key.Object] = &record.Batch{Object: key.Object}
		}
		b := batches[key.Object]
		b.Idempotency = append(b.Idempotency, record.IdempotencyChange{Op: record.IdempotencyExpired, Key: key.Key, Expires: key.Expires})
	}
	k.mu.Lock()
	k.pending += len(batches)
	k.notBefore = time.Now().Add(sweepInterval)
	k.mu.Unlock()
	for _, b := range batches {
		k.commit(shard, b)
	}
}

func (k *idempotencySweeper) commit(shard uint32, b *record.Batch) {
	ownership, err := k.committer.Ownership(b.Object)
	if err != nil {
		k.swept(shard, err)
		return
	}
	k.committer.write(ownership, b, func(err error) { k.swept(shard, err) })
}

// swept handles the outcome of a batch by scheduling another scan, which also retries failed
// deletes.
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

// clear durably deletes the object's records that forget returns.
func (k *idempotencySweeper) clear(ctx context.Context, object actor.ID, forget func([]record.IdempotencyChange) []record.IdempotencyChange) error {
	ownership, err := k.committer.Ownership(object)
	if err != nil {
		return err
	}
	keys, err := k.store.IdempotencyDeletions(object)
	if err != nil {
		return fmt.Errorf("actor: read the idempotency keys of %s: %w", object, err)
	}
	for part := range slices.Chunk(forget(keys), sweepKeys) {
		outcome := make(chan error, 1)
		k.committer.write(ownership, &record.Batch{Object: object, Idempotency: part}, func(err error) { outcome <- err })
		select {
		case err = <-outcome:
		case <-ctx.Done():
			err = fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(ctx))
		}
		if err != nil {
			return fmt.Errorf("actor: clear the idempotency keys of %s: %w", object, err)
		}
	}
	return nil
}
