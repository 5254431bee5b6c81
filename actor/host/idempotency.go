package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// claimKey reports whether the handler should run. If the idempotency key is already known, it queues the
// stored response or an error instead. Either result reveals stored state, so it must wait at the output gate.
func (w *responseWriter) claimKey() (run bool) {
	act, key := w.act, w.ev.key
	if key == nil {
		return true
	}
	before, verdict := idempotencyLookup{act, key}.find()
	act.mu.Lock()
	defer act.flushAndUnlock()
	if act.lifecycle.ended { // the event has already been failed
		return false
	}
	act.host.events.Idempotency(idempotencyOutcome(before != nil, verdict))
	switch {
	case before != nil && act.host.fault.Has(fault.EagerReplay):
		w.pipe.push(replay(before))
		return false
	case before != nil || verdict != nil:
		act.emitLocked(gatedOutput{ev: w.ev, send: func(err error) {
			switch {
			case err != nil:
				w.pipe.fail(err)
			case verdict != nil:
				w.pipe.fail(verdict)
			default:
				w.pipe.push(replay(before))
			}
		}})
		return false
	}
	// From here on, the request commits an idempotency record even if its handler writes nothing.
	act.writes.StartRequest(key)
	return true
}

func replay(a *idempotency.Response) responseChunk {
	return responseChunk{status: a.Status, header: a.ReplayHeader(), body: a.Body, end: true}
}

func idempotencyOutcome(replayed bool, err error) events.IdempotencyOutcome {
	switch {
	case replayed:
		return events.IdempotencyReplayed
	case err == nil:
		return events.IdempotencyRun
	case errors.Is(err, actor.ErrKeyInProgress):
		return events.IdempotencyInProgress
	case errors.Is(err, actor.ErrPartiallyApplied):
		return events.IdempotencyPartial
	case errors.Is(err, actor.ErrKeyReused):
		return events.IdempotencyKeyReused
	case errors.Is(err, actor.ErrTooManyIdempotencyKeys):
		return events.IdempotencyNoRoom
	default:
		return events.IdempotencyFailed
	}
}

// idempotencyLookup looks up the key of a request. The request holds the input gate, so no other
// request starts or ends during the lookup.
type idempotencyLookup struct {
	act *activation
	key *idempotency.Key
}

// find returns the stored response, or the reason to reject the request. If both are nil, the
// request may run.
func (l idempotencyLookup) find() (*idempotency.Response, error) {
	act, key := l.act, l.key
	act.mu.Lock()
	call := act.writes.Requests.Find(key.Text)
	act.mu.Unlock()
	key.Evicted = nil
	switch {
	case call == nil:
	case call.State == writebuffer.RequestReleased:
		return nil, nil
	case call.State == writebuffer.RequestAborted:
		return l.compare(call.Key.Fingerprint, nil, actor.ErrPartiallyApplied)
	default:
		return l.compare(call.Key.Fingerprint, call.Response, actor.ErrKeyInProgress)
	}
	record, ok, err := act.host.store.IdempotencyRecord(act.target.ID, key.Text)
	switch {
	case err != nil:
		return nil, act.fault("could not read an idempotency record", err.Error(), "")
	case !ok:
		if err := l.checkReplacedKey(); err != nil {
			return nil, err
		}
		return nil, l.reserve()
	case record.Expires <= time.Now().UnixMilli():
		return nil, nil
	}
	return l.compare(record.Fingerprint, record.Response, actor.ErrPartiallyApplied)
}

// checkReplacedKey rejects a Worker's call if an earlier version may have run it under the client's own
// key. The stored response is not replayed, because it is not bound to the client's request.
func (l idempotencyLookup) checkReplacedKey() error {
	if l.key.Replaced == "" {
		return nil
	}
	record, ok, err := l.act.host.store.IdempotencyRecord(l.act.target.ID, l.key.Replaced)
	switch {
	case err != nil:
		return l.act.fault("could not read an idempotency record", err.Error(), "")
	case ok && record.Expires > time.Now().UnixMilli():
		return actor.ErrPartiallyApplied
	}
	return nil
}

func (l idempotencyLookup) compare(fingerprint record.Fingerprint, response []byte, errNoResponse error) (*idempotency.Response, error) {
	switch {
	case l.key.Fingerprint != fingerprint && !l.act.host.fault.Has(fault.OneFingerprint):
		return nil, actor.ErrKeyReused
	case response == nil && l.act.host.fault.Has(fault.Rerun):
		return nil, nil
	case response == nil:
		return nil, errNoResponse
	}
	before, err := idempotency.DecodeResponse(response)
	if err != nil {
		return nil, l.act.fault("could not decode a stored response", err.Error(), "")
	}
	return before, nil
}

// injectEarlyResponse is an injected bug: it commits a stored response ahead of the handler's
// writes.
func injectEarlyResponse(act *activation, b *record.Batch) {
	if act.host.fault.Has(fault.EarlyResponse) && len(b.Idempotency) > 0 && b.Idempotency[0].Op == record.IdempotencyCompleted {
		early := &record.Batch{Object: b.Object, Idempotency: b.Idempotency}
		act.host.committer.write(act.ownership, early, func(error) {})
	}
}

// tooLarge ends the activation because the response cannot be stored. That discards the unsealed
// writes, which must not commit without the response.
func (w *responseWriter) tooLarge() error {
	w.act.end(actor.ErrResponseTooLarge, w.ev)
	return actor.ErrResponseTooLarge
}

func headerBytes(h http.Header) (n int) {
	for name, values := range h {
		n += len(name)
		for _, value := range values {
			n += len(value) + 2
		}
	}
	return n
}

// minKeyRetention is the age below which an idempotency record is never evicted.
const minKeyRetention = 10 * time.Minute

// reserve checks the limits for a new key. If the client is over its quota, the request's first
// batch deletes the client's oldest records. Records younger than minKeyRetention are kept.
func (l idempotencyLookup) reserve() error {
	act, host, key, object := l.act, l.act.host, l.key, l.act.target.ID
	all, err := host.store.IdempotencyTotals(object)
	if err != nil {
		return act.fault("could not count an object's idempotency keys", err.Error(), "")
	}
	own, err := host.store.ClientIdempotencyTotals(object, key.Client)
	if err != nil {
		return act.fault("could not count a client's idempotency keys", err.Error(), "")
	}
	act.mu.Lock()
	running, ownRunning := act.writes.Requests.Count(key.Client)
	act.mu.Unlock()
	all.Keys += running // some may be counted twice for a moment
	own.Keys += ownRunning
	over := host.keys.limits.Excess(all, own)
	if key.Client == (record.ClientID{}) && !host.keys.limits.Full(all) {
		over = 0 // anonymous object calls have no per-client limit
	}
	if over == 0 {
		return nil
	}
	until := time.Now().Add(host.keys.limits.TTL - minKeyRetention).UnixMilli()
	oldest, err := host.store.OldestKeys(object, key.Client, until, over)
	if err != nil {
		return act.fault("could not read a client's idempotency keys", err.Error(), "")
	}
	if len(oldest) == 0 {
		return actor.ErrTooManyIdempotencyKeys
	}
	for _, k := range oldest {
		key.Evicted = append(key.Evicted, record.IdempotencyChange{Op: record.IdempotencyExpired, Key: k.Key, Expires: k.Expires})
	}
	return nil
}

// Rate limits for deleting expired idempotency keys.
const (
	sweepKeys     = 256                    // limit on keys per shard in one round, and on batches in flight
	sweepInterval = 100 * time.Millisecond // between rounds
)

// idempotencySweeper deletes idempotency records that have expired according to the owner's clock. A delete
// applies only if the record's expiry time is unchanged, so it can safely race with the object's own batches.
type idempotencySweeper struct {
	// Immutable.
	limits    idempotency.Limits
	secret    []byte // the cluster's ID secret
	store     *store.Store
	committer *batchCommitter
	log       *slog.Logger
	timer     *schedule.ShardTimer

	mu        sync.Mutex // guards the following fields
	pending   int        // batches in flight; the next round waits for them
	notBefore time.Time  // earliest start of the next round
}

func (k *idempotencySweeper) start() { k.timer.Start(k.sweep) }

// clientOf returns the client whose quota is charged for the request's idempotency key.
func (k *idempotencySweeper) clientOf(r *http.Request, id actor.Identity) record.ClientID {
	if !id.Anonymous() {
		return idempotency.IdentityClientID(k.secret, id)
	}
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

// sweepShard deletes a shard's expired keys, or postpones that if too many batches are in flight.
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

func (k *idempotencySweeper) clear(
	ctx context.Context, object actor.ID, forget func([]record.IdempotencyChange) []record.IdempotencyChange,
) error {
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

// ClearIdempotencyKeys durably deletes an object's idempotency records, except those of running
// requests. A retry with a deleted key runs again. It returns ErrNotOwner if another node owns the
// object.
func (h *Host) ClearIdempotencyKeys(ctx context.Context, target record.Target) error {
	return h.keys.clear(ctx, target.ID, func(keys []record.IdempotencyChange) []record.IdempotencyChange {
		act := h.activations.get(target.ID)
		if act == nil {
			return keys
		}
		// A running request needs its record in case it is interrupted. If the request finishes
		// meanwhile, its record gets a new expiry time, so the conditional delete skips it.
		act.mu.Lock()
		defer act.mu.Unlock()
		return act.writes.Requests.Without(keys)
	})
}
