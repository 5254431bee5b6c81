package writebuffer

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Calls are the calls with a request key that the Store does not show yet: they
// run, or the batch with their answer is under way. It is guarded by the mutex of the activation.
type Calls struct {
	calls  map[string]*Call
	sealed []*Call // in order of their batches
}

// Call is one of them.
type Call struct {
	Key    *idempotency.Key
	Answer []byte // encoded; nil while the call runs
	batch  uint64 // that records the answer, once it is sealed
	State  CallState

	expires int64 // of the stored record, in Unix milliseconds; 0 if no batch has recorded the call
}

// CallState is the progress of a Call.
type CallState uint8

// The states of a Call.
const (
	CallRunning  CallState = iota
	CallAnswered           // retries get the stored response
	CallAborted            // it ended without a response, and may have had effects
	CallReleased           // it ended without effects, so a retry runs
)

// change returns what a batch says of the call.
func (c *Call) change(op record.KeyedOp) *record.KeyedChange {
	return &record.KeyedChange{Op: op, Key: c.Key.Text, Client: c.Key.Client, Fingerprint: c.Key.Fingerprint, Answer: c.Answer}
}

// Find returns the call with that key, or nil.
func (k *Calls) Find(key string) *Call { return k.calls[key] }

func (k *Calls) start(key *idempotency.Key) *Call {
	if k.calls == nil {
		k.calls = make(map[string]*Call)
	}
	call := &Call{Key: key}
	k.calls[key.Text] = call
	return call
}

// seal notes the batch that records an answer.
func (k *Calls) seal(change *record.KeyedChange, batch uint64) {
	call := k.calls[change.Key]
	call.expires = change.Expires
	if call.State != CallRunning {
		call.batch = batch
		k.sealed = append(k.sealed, call)
	}
}

// commit forgets the calls whose answer the Store has now.
func (k *Calls) commit(number uint64) {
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
func (k *Calls) Count(client record.ClientID) (all, own uint64) {
	for _, call := range k.calls {
		if call.Key.Client == client {
			own++
		}
	}
	return uint64(len(k.calls)), own
}

// Without leaves out the records of the calls.
func (k *Calls) Without(records []record.KeyedChange) []record.KeyedChange {
	return slices.DeleteFunc(records, func(c record.KeyedChange) bool { return k.calls[c.Key] != nil })
}
