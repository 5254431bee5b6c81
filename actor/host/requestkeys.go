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
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Rate limits for deleting expired idempotency keys.
const (
	sweepKeys = 256                    // keys per shard and round; also limits batches in flight
	sweepRest = 100 * time.Millisecond // between rounds
)

// idempotencySweeper deletes expired idempotency records, by the owner's clock. Each delete is
// conditional on the record's expiry, so it needs no ordering with the object's own batches.
type requestKeys struct {
	// Fixed.
	limits    idempotency.Limits
	secret    []byte // the cluster's ID secret
	store     *store.Store
	committer *committer
	log       *slog.Logger
	times     *timetable

	mu      sync.Mutex // guards the following fields
	pending int        // batches in flight; the next round waits for them
	rest    time.Time  // earliest start of the next round
}

// start sweeps in the background until the timer is closed.
func (k *requestKeys) start() { k.times.start(k.sweep) }

// clientOf returns the client against whose share a request's key counts.
func (k *requestKeys) clientOf(r *http.Request) record.ClientID {
	return idempotency.ClientID(k.secret, requestmeta.ClientIP(r.Context()))
}

// sweep runs one round and returns the delay until the next, if one is scheduled.
func (k *requestKeys) sweep(now time.Time) (wait time.Duration, ok bool) {
	if k.rested(now) {
		for _, shard := range k.times.take(now.UnixMilli()) {
			k.sweepShard(shard, now.UnixMilli())
		}
	}
	first := k.times.first()
	k.mu.Lock()
	defer k.mu.Unlock()
	if first == 0 || k.pending > 0 {
		return 0, false
	}
	return max(0, time.Until(time.UnixMilli(first)), time.Until(k.rest)), true
}

func (k *requestKeys) rested(now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.pending == 0 && !now.Before(k.rest)
}

// sweepShard deletes expired keys of a shard, or postpones the shard if the round is full.
func (k *requestKeys) sweepShard(shard uint32, ms int64) {
	k.mu.Lock()
	full := k.pending >= sweepKeys
	k.mu.Unlock()
	if full {
		k.times.set(shard, ms)
		return
	}
	expired, next, err := k.store.ExpiredKeys(shard, ms, sweepKeys)
	if err != nil {
		k.log.Error("could not read expired idempotency keys", "shard", shard, "error", err)
		k.times.set(shard, ms+time.Minute.Milliseconds())
		return
	}
	if len(expired) == 0 {
		if next != 0 {
			k.times.set(shard, next)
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
	k.rest = time.Now().Add(sweepRest)
	k.mu.Unlock()
	for _, b := range batches {
		k.commit(shard, b)
	}
}

func (k *requestKeys) commit(shard uint32, b *record.Batch) {
	ownership, err := k.committer.Ownership(b.Object)
	if err != nil {
		k.swept(shard, err)
		return
	}
	k.committer.write(ownership, b, func(err error) { k.swept(shard, err) })
}

// swept handles the outcome of a batch by scheduling another scan, which also retries failed
// deletes.
func (k *requestKeys) swept(shard uint32, err error) {
	k.mu.Lock()
	k.pending--
	over := k.pending == 0
	k.mu.Unlock()
	again := time.Now()
	if err != nil {
		again = again.Add(alarmPlatformGap)
	}
	k.times.set(shard, again.UnixMilli())
	if over {
		k.times.poke()
	}
}

// clear durably deletes the object's records that forget returns.
func (k *requestKeys) clear(ctx context.Context, object actor.ID, forget func([]record.IdempotencyChange) []record.IdempotencyChange) error {
	ownership, err := k.committer.Ownership(object)
	if err != nil {
		return err
	}
	keys, err := k.store.IdempotencyDeletions(object)
	if err != nil {
		return fmt.Errorf("actor: read the idempotency keys of %s: %w", object, err)
	}
	for part := range slices.Chunk(forget(keys), sweepKeys) {
		answer := make(chan error, 1)
		k.committer.write(ownership, &record.Batch{Object: object, Idempotency: part}, func(err error) { answer <- err })
		select {
		case err = <-answer:
		case <-ctx.Done():
			err = fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(ctx))
		}
		if err != nil {
			return fmt.Errorf("actor: clear the idempotency keys of %s: %w", object, err)
		}
	}
	return nil
}
