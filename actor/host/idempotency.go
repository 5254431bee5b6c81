package host

import (
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/httpbody"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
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
	if act.lifecycle.ended() { // the event has already been failed
		return false
	}
	act.host.events.Idempotency(idempotencyOutcome(before != nil, verdict))
	switch {
	case before != nil && act.host.fault.Has(fault.EagerReplay):
		w.pipe.Push(replay(before))
		return false
	case before != nil || verdict != nil:
		act.emitLocked(gatedOutput{ev: w.ev, send: func(err error) {
			switch {
			case err != nil:
				w.pipe.Fail(err)
			case verdict != nil:
				w.pipe.Fail(verdict)
			default:
				w.pipe.Push(replay(before))
			}
		}})
		return false
	}
	w.ev.request, w.storable = act.writes.Requests.Start(key), true
	return true
}

func replay(a *idempotency.Response) httpbody.Chunk {
	return httpbody.Chunk{Status: a.Status, Header: a.ReplayHeader(), Body: a.Body, End: true}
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
	case errors.Is(err, actor.ErrResponseNotStored):
		return events.IdempotencyNotStored
	case errors.Is(err, idempotency.ErrExpired):
		return events.IdempotencyExpired
	case errors.As(err, new(*idempotency.TimeError)):
		return events.IdempotencyBadTime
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
	call := act.writes.Requests.Find(key.Name)
	act.mu.Unlock()
	switch {
	case call == nil:
	case call.Running():
		return l.compare(call.Key.Fingerprint, nil, actor.ErrKeyInProgress)
	default:
		return l.compare(call.Key.Fingerprint, call.Response, actor.ErrPartiallyApplied)
	}
	record, ok, err := act.host.store.IdempotencyRecord(act.target.ID, key.Name)
	now := time.Now() // after the read, so that it is also after the expiry of a record that is missing
	switch {
	case err != nil:
		return nil, act.fault("could not read an idempotency record", err.Error(), "")
	case ok: // even if it has expired, because a wrong clock must not cause a second run
		return l.compare(record.Fingerprint, record.Response, actor.ErrPartiallyApplied)
	case key.Timed():
		if act.host.fault.Has(fault.LateRetry) {
			return nil, nil
		}
		return nil, key.CheckAge(now)
	}
	own, err := act.host.store.ClientIdempotencyTotals(act.target.ID, key.Client)
	switch {
	case err != nil:
		return nil, act.fault("could not count a client's idempotency keys", err.Error(), "")
	case own.Keys >= act.host.keys.quota.Keys:
		return nil, actor.ErrTooManyIdempotencyKeys
	}
	return nil, nil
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
	if errors.Is(err, record.ErrCorrupt) {
		return nil, l.act.fault("could not decode a stored response", err.Error(), "")
	}
	return before, err
}

// injectEarlyResponse is an injected bug: it commits a stored response ahead of the handler's
// writes.
func injectEarlyResponse(act *activation, b *record.Batch) {
	if act.host.fault.Has(fault.EarlyResponse) && len(b.Idempotency) > 0 && b.Idempotency[0].Op == record.IdempotencyCompleted {
		early := &record.Batch{Object: b.Object, Idempotency: b.Idempotency}
		act.host.committer.write(act.ownership, early, func(error) {})
	}
}

// recordKeysLocked adds to the current batch the idempotency keys of the requests on whose behalf the
// event may be acting. It must be called before a side effect is queued.
func (ev *event) recordKeysLocked() {
	if !ev.act.writes.Requests.AnyUnrecorded() {
		return
	}
	for _, inv := range ev.attributionLocked() {
		inv.request.Record()
	}
	for other := range ev.act.gate.open.all() {
		if other.progress.state == eventAwaiting { // see inputGate.shareEffect
			other.request.Record()
		}
	}
}

// encodeForReplay returns what a retry will get in place of the response, whose last chunk is given.
func (w *responseWriter) encodeForReplay(last httpbody.Chunk) []byte {
	if !w.storable || headerBytes(last.Header) > idempotency.MaxHeaderBytes {
		return []byte(record.ResponseOmitted)
	}
	encoded := (&idempotency.Response{Status: last.Status, Header: last.Header, Body: last.Body}).Append(nil)
	if host := w.act.host; len(encoded) > idempotency.SmallResponseBytes {
		own, err := host.store.ClientIdempotencyTotals(w.act.target.ID, w.ev.key.Client)
		if err != nil || own.Bytes >= host.keys.quota.Bytes { // the request has run, so an error must not fail it
			return []byte(record.ResponseOmitted)
		}
	}
	return encoded
}

// endKeyedLocked records how a request with an idempotency key has ended. response is nil if it was aborted.
func (w *responseWriter) endKeyedLocked(response []byte) {
	act, ev := w.act, w.ev
	continues := func(other *event) bool { return other != ev && other.invocation == ev.invocation }
	effect := ev.request.Recorded() || ev.escaped || act.writes.ChangesObject() || act.gate.open.any(continues)
	asksForRetry := response == nil || w.status == http.StatusServiceUnavailable
	if effect || ev.key.AlwaysStored() && !asksForRetry {
		ev.request.End(response)
	} else {
		ev.request.Release()
	}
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
