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
}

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
	if change.Op == record.KeyedAnswered {
		call := k.calls[change.Key]
		call.batch = batch
		k.sealed = append(k.sealed, call)
	}
}

// commit forgets the calls whose answer the Store has now.
func (k *Calls) commit(number uint64) {
	for len(k.sealed) > 0 && k.sealed[0].batch <= number {
		delete(k.calls, k.sealed[0].Key.Text)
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
