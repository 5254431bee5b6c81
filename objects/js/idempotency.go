package js

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

// idempotencyKeyDeriver derives a key for each of a Worker's object calls from the client's
// idempotency key. When the client retries, the Worker runs again and the objects replay their
// responses.
type idempotencyKeyDeriver struct {
	key    *idempotency.Key
	counts map[string]int // calls so far, by object and method; used only in turns

	parent *idempotencyKeyDeriver // that of the calling Worker, if the request is a service call
	prefix string                 // identifies the service call within the client's request

	mu       sync.Mutex // guards the following fields, which only the root deriver uses
	failure  error      // the first call error that should be reported to the client
	diverged bool       // a call has differed from that of an earlier attempt
}

// newIdempotencyKeyDeriver returns nil for a request without a key.
func newIdempotencyKeyDeriver(r *http.Request) (*idempotencyKeyDeriver, error) {
	var body []byte
	if idempotency.HasKey(r, actor.SocketID{}) && r.Body != nil {
		var err error
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, fmt.Errorf("%w: %w", actor.ErrBody, err)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	key, err := idempotency.KeyOf(r, actor.SocketID{}, body)
	if key == nil {
		return nil, err
	}
	return &idempotencyKeyDeriver{key: key, counts: make(map[string]int)}, nil
}

// assignKey sets the idempotency key of a call. Calls are numbered separately for each object and
// method. A call therefore keeps its key if a retry skips or reorders unrelated calls.
func (c *idempotencyKeyDeriver) assignKey(object actor.ID, method string, r *http.Request) {
	if r.Header == nil {
		r.Header = make(http.Header)
	}
	c.key.Derive(r, c.next(object.String()+"/"+method))
}

// next returns a name for the next call of a kind. It is unique within the client's request.
func (c *idempotencyKeyDeriver) next(kind string) string {
	c.counts[kind]++
	return c.prefix + kind + "/" + strconv.Itoa(c.counts[kind])
}

// errDiverged rejects the calls that follow a call with actor.ErrKeyReused.
var errDiverged = fmt.Errorf("%w: this call was not sent, because a previous one differs from an earlier attempt", actor.ErrKeyReused)

// refusal returns an error if the request may make no more keyed calls. Once a retry has made a
// different call, the numbers of its calls may have shifted, and one that has already taken effect
// would run again under an unused key.
func (c *idempotencyKeyDeriver) refusal() error {
	if c.parent != nil {
		return c.parent.refusal()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.diverged {
		return errDiverged
	}
	return nil
}

// nested returns the deriver for the callee of a service call.
func (c *idempotencyKeyDeriver) nested(kind string) *idempotencyKeyDeriver {
	return &idempotencyKeyDeriver{key: c.key, counts: make(map[string]int), parent: c, prefix: c.next(strconv.Quote(kind)) + "/"}
}

// observe remembers the first call error that should be reported to the client.
func (c *idempotencyKeyDeriver) observe(err error) {
	if c.parent != nil {
		c.parent.observe(err)
		return
	}
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case slices.ContainsFunc([]error{
		actor.ErrKeyInProgress, actor.ErrPartiallyApplied, actor.ErrKeyReused, actor.ErrTooManyIdempotencyKeys, actor.ErrKeyedBody,
		actor.ErrResponseTooLarge,
	}, is):
	case slices.ContainsFunc([]error{
		actor.ErrOutcomeUnknown, actor.ErrOverloaded, actor.ErrRejected, actor.ErrNotOwner, actor.ErrClosing,
	}, is):
		err = actor.ErrOutcomeUnknown // not a rejection: other calls of the request may have taken effect
	default:
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.diverged = c.diverged || is(actor.ErrKeyReused)
	if c.failure == nil {
		c.failure = err
	}
}

// err returns the call error to send to the client if the Worker throws or responds with 500. It
// returns nil if there is no such error or if c is nil.
func (c *idempotencyKeyDeriver) err() error {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}
