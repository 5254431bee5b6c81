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

// Bounds of the removal of expired request keys, on one node.
const (
	sweepKeys = 256                    // of a shard at a time, and batches
	sweepRest = 100 * time.Millisecond // from one time to the next
)

// requestKeys bounds what objects keep for calls with an Idempotency-Key, and removes what
// has expired in owned shards. Nothing is decided when a batch is applied: the owner's clock
// says what has expired, and the batch removes a record only if it still expires then, so
// that it may be committed beside the object's own batches. It holds no key itself.
type requestKeys struct {
	// Fixed.
	limits    idempotency.Limits
	secret    []byte // the cluster's ID secret
	store     *store.Store
	committer *committer
	log       *slog.Logger
	times     *timetable // of expiries

	mu      sync.Mutex // guards the following fields
	pending int        // batches without an answer; nothing else is removed meanwhile
	rest    time.Time  // nothing is removed before
}

// start begins to remove what expires, until times is closed.
func (k *requestKeys) start() { k.times.start(k.sweep) }

// clientOf returns as whom a caller shares the bounds of the keys with others.
func (k *requestKeys) clientOf(r *http.Request) record.ClientID {
	return idempotency.ClientID(k.secret, requestmeta.ClientIP(r.Context()))
}

// sweep proposes to remove what has expired and says how long to wait until the
// next time; not ok means until it is poked.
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

// sweepShard removes keys of one shard if this time has room for more. The shard
// is looked at again when the batches have their answers.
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
		k.log.Error("could not read expired request keys", "shard", shard, "error", err)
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

// swept takes the answer of a batch. What could not be removed now is tried again,
// here or by the next owner; no caller waits for it.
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

// clear forgets what an object of this node keeps, as far as forget selects it, and returns
// when that is durable.
func (k *requestKeys) clear(ctx context.Context, object actor.ID, forget func([]record.IdempotencyChange) []record.IdempotencyChange) error {
	ownership, err := k.committer.Ownership(object)
	if err != nil {
		return err
	}
	keys, err := k.store.IdempotencyDeletions(object)
	if err != nil {
		return fmt.Errorf("actor: read the request keys of %s: %w", object, err)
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
			return fmt.Errorf("actor: clear the request keys of %s: %w", object, err)
		}
	}
	return nil
}
