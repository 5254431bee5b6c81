package writebuffer

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// IdempotentRequests tracks requests with an idempotency key until their result is committed. It is
// guarded by the activation's mutex.
type IdempotentRequests struct {
	byKey  map[string]*IdempotentRequest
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
func (r *IdempotentRequests) Find(key string) *IdempotentRequest { return r.byKey[key] }

func (r *IdempotentRequests) start(key *idempotency.Key) *IdempotentRequest {
	if r.byKey == nil {
		r.byKey = make(map[string]*IdempotentRequest)
	}
	req := &IdempotentRequest{Key: key}
	r.byKey[key.Text] = req
	return req
}

func (r *IdempotentRequests) seal(change *record.IdempotencyChange, batch uint64) {
	req := r.byKey[change.Key]
	req.expires = change.Expires
	if req.State != RequestRunning {
		req.batch = batch
		r.sealed = append(r.sealed, req)
	}
}

// commit drops the requests whose results are in batches up to number.
func (r *IdempotentRequests) commit(number uint64) {
	for len(r.sealed) > 0 && r.sealed[0].batch <= number {
		if req := r.sealed[0]; r.byKey[req.Key.Text] == req { // a retry may have replaced the entry of a released key
			delete(r.byKey, req.Key.Text)
		}
		r.sealed = r.sealed[1:]
	}
	if len(r.sealed) == 0 {
		r.sealed = nil
	}
}

// Count returns the number of requests in total and for client.
func (r *IdempotentRequests) Count(client record.ClientID) (all, own uint64) {
	for _, req := range r.byKey {
		if req.Key.Client == client {
			own++
		}
	}
	return uint64(len(r.byKey)), own
}

// Without filters records in place, dropping those whose request is still tracked.
func (r *IdempotentRequests) Without(records []record.IdempotencyChange) []record.IdempotencyChange {
	return slices.DeleteFunc(records, func(c record.IdempotencyChange) bool { return r.byKey[c.Key] != nil })
}
