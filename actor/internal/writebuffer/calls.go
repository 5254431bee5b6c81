package writebuffer

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// IdempotentRequests tracks requests with an idempotency key until their result is committed. It is
// guarded by the activation's mutex.
type IdempotentRequests struct {
	calls  map[string]*IdempotentRequest
	sealed []*IdempotentRequest // in batch order
}

// IdempotentRequest is a request with an idempotency key whose result is not yet committed.
type IdempotentRequest struct {
	Key      *idempotency.Key
	Response []byte // encoded; nil until completed
	batch    uint64 // the sealed batch that records the result
	State    RequestState

	expires int64 // expiry of the record in Unix milliseconds; 0 until a batch has recorded it
}

// RequestState is the progress of an IdempotentRequest.
type RequestState uint8

// Request states.
const (
	RequestRunning   RequestState = iota
	RequestCompleted              // retries get the stored response
	RequestAborted                // it ended without a response, and may have had effects
	RequestReleased               // it ended without effects, so a retry runs
)

func (c *IdempotentRequest) change(op record.IdempotencyOp) *record.IdempotencyChange {
	return &record.IdempotencyChange{Op: op, Key: c.Key.Text, Client: c.Key.Client, Fingerprint: c.Key.Fingerprint, Response: c.Response}
}

// Find returns the request with the given key, or nil.
func (k *IdempotentRequests) Find(key string) *IdempotentRequest { return k.calls[key] }

func (k *IdempotentRequests) start(key *idempotency.Key) *IdempotentRequest {
	if k.calls == nil {
		k.calls = make(map[string]*IdempotentRequest)
	}
	call := &IdempotentRequest{Key: key}
	k.calls[key.Text] = call
	return call
}

// seal records that batch contains change.
func (k *IdempotentRequests) seal(change *record.IdempotencyChange, batch uint64) {
	call := k.calls[change.Key]
	call.expires = change.Expires
	if call.State != RequestRunning {
		call.batch = batch
		k.sealed = append(k.sealed, call)
	}
}

// commit drops the requests whose results are in batches up to number.
func (k *IdempotentRequests) commit(number uint64) {
	for len(k.sealed) > 0 && k.sealed[0].batch <= number {
		if call := k.sealed[0]; k.calls[call.Key.Text] == call { // else a retry has taken over a released key
			delete(k.calls, call.Key.Text)
		}
		k.sealed = k.sealed[1:]
	}
	if len(k.sealed) == 0 {
		k.sealed = nil
	}
}

// Count returns the number of requests in total and for client.
func (k *IdempotentRequests) Count(client record.ClientID) (all, own uint64) {
	for _, call := range k.calls {
		if call.Key.Client == client {
			own++
		}
	}
	return uint64(len(k.calls)), own
}

// Without removes the records of tracked requests from records, in place.
func (k *IdempotentRequests) Without(records []record.IdempotencyChange) []record.IdempotencyChange {
	return slices.DeleteFunc(records, func(c record.IdempotencyChange) bool { return k.calls[c.Key] != nil })
}
