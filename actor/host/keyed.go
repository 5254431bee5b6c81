package host

import (
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// claimKey reports whether the handler should run. If the idempotency key is already known, it
// queues the stored response or an error instead. Both reveal state, so they pass the output gate.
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
	// The event now commits a batch even if it writes nothing: a start record or the response.
	act.writes.StartRequest(key)
	return true
}

// replay converts a stored response for a retry.
func replay(a *idempotency.Response) responseChunk {
	return responseChunk{status: a.Status, header: a.ReplayHeader(), body: a.Body, end: true}
}

// idempotencyOutcome classifies the result of a lookup for metrics.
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

// idempotencyLookup looks up the key of a request. That request holds the input gate, so no other
// one starts or ends meanwhile.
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
		return nil, l.reserve()
	case record.Expires <= time.Now().UnixMilli():
		return nil, nil
	}
	return l.compare(record.Fingerprint, record.Response, actor.ErrPartiallyApplied)
}

// compare checks the request against an earlier one with the same key.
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
