package writebuffer

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// IdempotentRequests tracks requests with an idempotency key until their result is committed. It is
// guarded by the activation's mutex.
type IdempotentRequests struct {
	byName     map[string]*IdempotentRequest
	changed    []*IdempotentRequest // those whose records the open batch writes
	sealed     []*IdempotentRequest // those that have ended, in batch order
	unrecorded int                  // running requests whose keys are in no batch
}

// IdempotentRequest is a request with an idempotency key whose result is not yet committed.
type IdempotentRequest struct {
	Key      *idempotency.Key
	Response []byte // encoded; nil unless the request has completed

	all      *IdempotentRequests
	recorded bool // a batch holds its key
	changed  bool // the open batch does
	ended    bool
	batch    uint64 // the sealed batch that records its end
}

// Find returns the request whose key has the given name, or nil.
func (r *IdempotentRequests) Find(name string) *IdempotentRequest { return r.byName[name] }

// Start registers a running request. It adds nothing to the open batch.
func (r *IdempotentRequests) Start(key *idempotency.Key) *IdempotentRequest {
	if r.byName == nil {
		r.byName = make(map[string]*IdempotentRequest)
	}
	req := &IdempotentRequest{Key: key, all: r}
	r.byName[key.Name] = req
	r.unrecorded++
	return req
}

// AnyUnrecorded reports whether Record would change the open batch for some request.
func (r *IdempotentRequests) AnyUnrecorded() bool { return r.unrecorded > 0 }

// startedBytes bounds the encoded size of a change without a response.
const startedBytes = 128

// size returns an upper bound on what the open batch may need for records, apart from responses.
func (r *IdempotentRequests) size() int { return (r.unrecorded + len(r.changed)) * startedBytes }

// Running reports whether the request has neither ended nor been released.
func (c *IdempotentRequest) Running() bool { return !c.ended }

// Recorded reports whether a batch holds the request's key.
func (c *IdempotentRequest) Recorded() bool { return c.recorded }

// Record adds the key of a running request to the open batch, unless a batch already holds it. A retry
// does not run once that batch has committed. c may be nil.
func (c *IdempotentRequest) Record() {
	if c != nil && !c.recorded && !c.ended {
		c.change()
	}
}

// End adds the request's encoded response to the open batch. nil means that the request was aborted.
func (c *IdempotentRequest) End(response []byte) {
	c.Response, c.ended = response, true
	c.change()
}

// Release ends a request that is not recorded, and forgets it, so that a retry runs.
func (c *IdempotentRequest) Release() {
	c.ended = true
	c.all.unrecorded--
	delete(c.all.byName, c.Key.Name)
}

func (c *IdempotentRequest) change() {
	if !c.recorded {
		c.all.unrecorded--
	}
	if !c.changed {
		c.all.changed = append(c.all.changed, c)
	}
	c.recorded, c.changed = true, true
}

// seal returns the changes of the open batch, which has the given number.
func (r *IdempotentRequests) seal(batch uint64, ttl time.Duration) (changes []record.IdempotencyChange) {
	for _, req := range r.changed {
		key, op := req.Key, record.IdempotencyStarted
		if req.Response != nil {
			op = record.IdempotencyCompleted
		}
		changes = append(changes, record.IdempotencyChange{
			Op: op, Key: key.Name, Expires: key.Expires(time.Now(), ttl), Client: key.Client, Fingerprint: key.Fingerprint, Response: req.Response,
		})
		if req.changed = false; req.ended {
			req.batch = batch
			r.sealed = append(r.sealed, req)
		}
	}
	r.changed = nil
	return changes
}

// commit drops the requests whose results are in batches up to number.
func (r *IdempotentRequests) commit(number uint64) {
	for len(r.sealed) > 0 && r.sealed[0].batch <= number {
		delete(r.byName, r.sealed[0].Key.Name)
		r.sealed = r.sealed[1:]
	}
	if len(r.sealed) == 0 {
		r.sealed = nil
	}
}
