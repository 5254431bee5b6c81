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

	mu      sync.Mutex // guards failure
	failure error      // the first call error that should be reported to the client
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
	name := object.String() + "/" + method
	c.counts[name]++
	if r.Header == nil {
		r.Header = make(http.Header)
	}
	c.key.Derive(r, name+"/"+strconv.Itoa(c.counts[name]))
}

// observe remembers the first call error that should be reported to the client.
func (c *idempotencyKeyDeriver) observe(err error) {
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
