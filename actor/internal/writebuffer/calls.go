package writebuffer

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// IdempotentRequests are the calls with a request key that the Store does not show yet: they
// run, or the batch with their answer is under way. It is guarded by the mutex of the activation.
type IdempotentRequests struct {
	calls  map[string]*IdempotentRequest
	sealed []*IdempotentRequest // in order of their batches
}

// IdempotentRequest is one of them.
type IdempotentRequest struct {
	Key      *idempotency.Key
	Response []byte // encoded; nil while the call runs
	batch    uint64 // that records the answer, once it is sealed
	State    RequestState

	expires int64 // of the stored record, in Unix milliseconds; 0 if no batch has recorded the call
}

// RequestState is the progress of a Call.
type RequestState uint8

// The states of a Call.
const (
	RequestRunning   RequestState = iota
	RequestCompleted              // retries get the stored response
	RequestAborted                // it ended without a response, and may have had effects
	RequestReleased               // it ended without effects, so a retry runs
)

// change returns what a batch says of the call.
func (c *IdempotentRequest) change(op record.IdempotencyOp) *record.IdempotencyChange {
	return &record.IdempotencyChange{Op: op, Key: c.Key.Text, Client: c.Key.Client, Fingerprint: c.Key.Fingerprint, Response: c.Response}
}

// Find returns the call with that key, or nil.
func (k *IdempotentRequests) Find(key string) *IdempotentRequest { return k.calls[key] }

func (k *IdempotentRequests) start(key *idempotency.Key) *IdempotentRequest {
	if k.calls == nil {
		k.calls = make(map[string]*IdempotentRequest)
	}
	call := &IdempotentRequest{Key: key}
	k.calls[key.Text] = call
	return call
}

// seal notes the batch that records an answer.
func (k *IdempotentRequests) seal(change *record.IdempotencyChange, batch uint64) {
	call := k.calls[change.Key]
	call.expires = change.Expires
	if call.State != RequestRunning {
		call.batch = batch
		k.sealed = append(k.sealed, call)
	}
}

// commit forgets the calls whose answer the Store has now.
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

// Count returns how many there are, and how many of one client.
func (k *IdempotentRequests) Count(client record.ClientID) (all, own uint64) {
	for _, call := range k.calls {
		if call.Key.Client == client {
			own++
		}
	}
	return uint64(len(k.calls)), own
}

// Without leaves out the records of the calls.
func (k *IdempotentRequests) Without(records []record.IdempotencyChange) []record.IdempotencyChange {
	return slices.DeleteFunc(records, func(c record.IdempotencyChange) bool { return k.calls[c.Key] != nil })
}
