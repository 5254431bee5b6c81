package js

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

const (
	// maxKeyedCalls limits the calls in a call log. Even with one record for each, the log stays within
	// a client's share of idempotency.MaxKeys.
	maxKeyedCalls = 4096
	// holdTimeout is how long new calls wait for a busy Worker to repeat another logged call. It also
	// limits each request to the call log.
	holdTimeout = 30 * time.Second
)

// Errors for calls that an attempt does not send.
var (
	errDiverged = fmt.Errorf("%w: this call was not sent, because it may repeat a call of an earlier attempt with other arguments; "+
		"the Worker must make the same calls on every attempt", actor.ErrKeyReused)
	errAfterFailure = fmt.Errorf("%w: this call was not sent, because the request has an Idempotency-Key and an earlier call has failed; "+
		"repeat that call or the request", actor.ErrRejected)
	errTooManyKeyedCalls = fmt.Errorf("js: a request with an Idempotency-Key may make %d calls: split the request", maxKeyedCalls)
)

// keyedAttempt sends the object calls of one attempt of a request with an idempotency key. A call with
// a derived key is sent only once it is in the request's call log, and is added to the log only if the
// attempt has made all calls that are there. See "Idempotency keys behind a Worker" in DESIGN.md.
type keyedAttempt struct {
	// Immutable.
	client  *http.Request // with the headers that the Worker sees
	key     *idempotency.Key
	project string
	objects ObjectResolver

	mu       sync.Mutex // guards the following fields; it is locked before workerRequest.mu
	log      callLogView
	numbers  map[string]int   // the latest callName.number of each kind
	requests []*workerRequest // the client's request and the service calls, each after its caller
	waiting  []*keyedCall     // the calls that are not sent yet, in the order in which they were made
	unlogged []*keyedCall     // the candidates for the next records, in the order in which they got IDs
	failed   []*keyedCall     // the calls with a derived key that have failed and have not been repeated
	unkeyed  int              // the number of calls without a derived key that have an ID
	refusal  error            // if not nil, the attempt adds nothing more to the log
	failure  error            // the first call error that should be reported to the client

	updating   bool      // a goroutine is running the actions of update
	exchanging bool      // a request to the log is in flight
	checking   bool      // checkProgress is scheduled
	heldSince  time.Time // when the attempt began to wait for a logged call, or last got one; zero if it does not wait
}

// keyedCall is an object call of a keyedAttempt.
type keyedCall struct {
	// Immutable.
	target callee
	keyed  bool                // the call gets a derived key; reads, upgrades and calls with their own key do not
	send   func(*http.Request) // starts the call
	reject func(error)         // ends the call in a later turn instead

	// Guarded by keyedAttempt.mu.
	request    *http.Request
	name       callName
	buffering  bool // the body is being read, so digest is not set
	digest     callDigest
	identified bool // id is set
	id         builtin.CallID
	ended      bool // the call has failed
	transient  bool // see classifyCallError
	unwatch    func() bool
}

func newKeyedAttempt(client *http.Request, key *idempotency.Key, project string, objects ObjectResolver) *keyedAttempt {
	client = client.Clone(client.Context())
	setClientHeaders(client)
	return &keyedAttempt{client: client, key: key, project: project, objects: objects, log: newCallLogView(), numbers: make(map[string]int)}
}

// join adds a Worker request to the attempt, before its first turn.
func (a *keyedAttempt) join(c *workerRequest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.requests = append(a.requests, c)
}

func (a *keyedAttempt) nextName(kind string) callName {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.nextNameLocked(kind)
}

func (a *keyedAttempt) nextNameLocked(kind string) callName {
	a.numbers[kind]++
	return callName{kind, a.numbers[kind]}
}

func (a *keyedAttempt) err() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failure
}

// start is like ObjectHandle.Start, but calls reject instead of done if the call is not sent. It is
// called in a turn of caller, and reject must be safe to call there.
func (a *keyedAttempt) start(
	ctx context.Context, caller *Script, target ObjectHandle, r *http.Request, done func(*http.Response, error), reject func(error),
) {
	if r = r.Clone(r.Context()); r.Header == nil { // a copy, because JavaScript may share the header
		r.Header = make(http.Header)
	}
	name, named := r.Context().Value(callNameKey{}).(callName)
	c := &keyedCall{target: target, request: r, name: name, keyed: named && !outbound.IsUpgrade(r) && !a.key.Overridden(r)}
	c.reject = func(err error) {
		_ = r.Body.Close()
		reject(err)
	}
	c.send = func(r *http.Request) {
		err := target.Start(ctx, r, func(response *http.Response, err error) {
			a.observe(c, response, err)
			done(response, err)
		})
		if err != nil {
			a.observe(c, nil, err)
			reject(err)
		}
	}
	buffering := c.keyed && r.GetBody == nil && r.Body != http.NoBody
	if c.buffering = buffering; !buffering {
		c.digest = digestOf(target.ID(), r, c.keyed, a.client)
	}
	a.update(func() {
		a.waiting = append(a.waiting, c)
		c.unwatch = context.AfterFunc(ctx, func() { a.withdraw(c, fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(ctx))) })
	})
	if buffering && !caller.spawn(func() { a.buffer(c, r) }) {
		a.withdraw(c, actor.ErrClosing)
	}
}

// buffer reads the streamed body of a call, which is part of its digest.
func (a *keyedAttempt) buffer(c *keyedCall, r *http.Request) {
	body, err := io.ReadAll(io.LimitReader(r.Body, idempotency.MaxBodyBytes+1))
	switch {
	case err != nil:
		a.withdraw(c, fmt.Errorf("%w: %w", actor.ErrBody, err))
		return
	case len(body) > idempotency.MaxBodyBytes:
		a.withdraw(c, actor.ErrKeyedBody)
		return
	}
	_ = r.Body.Close()
	r = r.WithContext(r.Context())
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	digest := digestOf(c.target.ID(), r, true, a.client)
	a.update(func() { c.request, c.digest, c.buffering = r, digest, false })
}

// withdraw rejects a call, unless it is no longer waiting.
func (a *keyedAttempt) withdraw(c *keyedCall, err error) {
	found := false
	a.update(func() {
		if i := slices.Index(a.waiting, c); i >= 0 {
			a.waiting, found = slices.Delete(a.waiting, i, i+1), true
			a.failLocked(c, err)
		}
	})
	if found {
		c.reject(err)
	}
}

// observe records the result of a call before the Worker sees it.
func (a *keyedAttempt) observe(c *keyedCall, response *http.Response, err error) {
	if err == nil && c.keyed && idempotency.MayBeReleased(response) {
		err = actor.ErrOverloaded
	}
	if err != nil {
		a.update(func() { a.failLocked(c, err) })
	}
}

func (a *keyedAttempt) failLocked(c *keyedCall, err error) {
	c.unwatch()
	transient, reported := classifyCallError(err)
	c.ended, c.transient = true, transient
	a.failure = cmp.Or(a.failure, reported)
	if c.keyed && c.identified {
		a.failed = append(a.failed, c)
	}
}

// update runs change with mu held, and then does whatever has become possible. Only one goroutine at a
// time does so, which keeps the calls through a handle in order.
func (a *keyedAttempt) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if change(); a.updating {
		return
	}
	a.updating = true
	for actions := a.planLocked(); len(actions) > 0; actions = a.planLocked() {
		a.mu.Unlock()
		for _, action := range actions {
			action()
		}
		a.mu.Lock()
	}
	a.updating = false
}

// planLocked returns the actions that are due.
func (a *keyedAttempt) planLocked() (actions []func()) {
	if a.exchanging && len(a.waiting) > builtin.MaxRecordCalls {
		return nil // a burst of calls would otherwise take quadratic time
	}
	a.identifyLocked()
	actions = a.releaseLocked()
	heldSince := a.heldSince
	a.heldSince = time.Time{}
	failing := slices.ContainsFunc(a.failed, func(c *keyedCall) bool { return c.transient })
	switch {
	case a.exchanging || !slices.ContainsFunc(a.waiting, (*keyedCall).needsRecord):
		return actions
	case a.refusal != nil:
		return append(actions, a.refuseLocked(a.refusal)...)
	case a.log.unrepeated == 0 && !failing && len(a.log.keys) >= maxKeyedCalls:
		return append(actions, a.refuseLocked(errTooManyKeyedCalls)...)
	case a.log.unrepeated == 0 && !failing:
		return append(actions, a.exchangeLocked(a.nextRecordLocked()))
	case !a.log.complete: // a later record may have the calls
		return append(actions, a.exchangeLocked(nil))
	case failing: // the Worker may be handling the failure, with calls that a successful retry would not repeat
		return append(actions, a.refuseLocked(errAfterFailure)...)
	}
	if a.heldSince = heldSince; heldSince.IsZero() || len(actions) > 0 {
		a.heldSince = time.Now()
	}
	if !a.checking {
		a.checking = true
		time.AfterFunc(hungAfter, a.checkProgress)
	}
	return actions
}

// needsRecord reports whether a waiting call waits for the log.
func (c *keyedCall) needsRecord() bool { return c.keyed && c.identified }

// identifyLocked gives IDs to the waiting calls, in order for each handle. A call that is identical to
// a failed one repeats it: the failed call may have taken effect, or may do so in another attempt.
func (a *keyedAttempt) identifyLocked() {
	var stalled []callee
	for _, c := range a.waiting {
		switch {
		case c.identified:
		case c.buffering:
			stalled = append(stalled, c.target)
		case slices.Contains(stalled, c.target):
		case !c.keyed && a.unkeyed >= maxKeyedCalls: // without an ID, the call merely cannot overtake others
		default:
			if i := slices.IndexFunc(a.failed, func(failed *keyedCall) bool { return failed.digest == c.digest }); i >= 0 {
				c.id = a.failed[i].id
				a.failed = slices.Delete(a.failed, i, i+1)
			} else {
				c.id = a.log.addCall(c.digest)
			}
			if !c.keyed {
				a.unkeyed++
			}
			c.identified, a.unlogged = true, append(a.unlogged, c)
		}
	}
}

// releaseLocked returns actions that send the waiting calls that may be sent. A logged call overtakes
// those that are not logged, because an earlier attempt has made it before them.
func (a *keyedAttempt) releaseLocked() (actions []func()) {
	blocked := make(map[callee]bool)
	a.waiting = slices.DeleteFunc(a.waiting, func(c *keyedCall) bool {
		if logged := c.identified && a.log.has(c.id); !logged && (c.keyed || blocked[c.target]) {
			blocked[c.target] = true
			return false
		}
		r := c.request
		if c.keyed {
			a.key.Derive(r, a.log.logged[c.id])
		}
		c.unwatch()
		c.request, actions = nil, append(actions, func() { c.send(r) })
		return true
	})
	return actions
}

// refuseLocked returns actions that reject the calls that wait for the log.
func (a *keyedAttempt) refuseLocked(err error) (actions []func()) {
	a.waiting = slices.DeleteFunc(a.waiting, func(c *keyedCall) bool {
		if c.needsRecord() {
			a.failLocked(c, err)
			actions = append(actions, func() { c.reject(err) })
		}
		return c.needsRecord()
	})
	return actions
}

// nextRecordLocked returns the first calls that are not in the log, with keys that the log does not use.
func (a *keyedAttempt) nextRecordLocked() (record []builtin.LoggedCall) {
	a.unlogged = slices.DeleteFunc(a.unlogged, func(c *keyedCall) bool { return c.ended || a.log.has(c.id) })
	for _, c := range a.unlogged[:min(len(a.unlogged), builtin.MaxRecordCalls, maxKeyedCalls-len(a.log.keys))] {
		entry := builtin.LoggedCall{ID: c.id}
		if c.keyed {
			for a.log.keys[a.key.CallKey(c.name.String())] {
				c.name = a.nextNameLocked(c.name.kind)
			}
			entry.Key = a.key.CallKey(c.name.String())
		}
		record = append(record, entry)
	}
	return record
}

// exchangeLocked returns an action that reads the next record of the log. If there is none, proposal
// becomes that record, unless it is empty.
func (a *keyedAttempt) exchangeLocked(proposal []builtin.LoggedCall) func() {
	a.exchanging = true
	position := a.log.records
	return func() {
		// The calls of a service can outlast the client's request.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(a.client.Context()), holdTimeout)
		finish := func(response *http.Response, err error) {
			defer cancel()
			var record []builtin.LoggedCall
			if err == nil {
				record, err = builtin.ReadCallLogResponse(response)
			}
			if err == nil && len(record) == 0 && len(proposal) > 0 {
				err = actor.ErrRejected
			}
			a.update(func() {
				if a.exchanging = false; err != nil {
					a.refusal = fmt.Errorf("js: this call was not sent, because it could not be logged for the Idempotency-Key: %w", err)
					return
				}
				a.log.addRecord(record)
			})
		}
		if err := a.requestRecord(ctx, position, proposal, finish); err != nil {
			finish(nil, err)
		}
	}
}

func (a *keyedAttempt) requestRecord(
	ctx context.Context, position int, calls []builtin.LoggedCall, done func(*http.Response, error),
) error {
	log, err := a.objects.Object(builtin.CallLogClassName, builtin.CallLogName(a.project, a.key.Text), "")
	if err != nil {
		return err
	}
	r, err := builtin.NewCallLogRequest(ctx, a.key, position, calls)
	if err != nil {
		return err
	}
	return log.Start(ctx, r, done)
}

// checkProgress refuses the held calls if the Worker will not repeat the logged ones.
func (a *keyedAttempt) checkProgress() {
	a.update(func() {
		a.checking = false
		if !a.updating && !a.heldSince.IsZero() && (time.Since(a.heldSince) >= holdTimeout || a.idleLocked()) {
			a.refusal = errDiverged
		}
	})
}

// idleLocked reports whether the attempt waits for nothing but its unsent calls.
func (a *keyedAttempt) idleLocked() bool {
	if slices.ContainsFunc(a.waiting, func(c *keyedCall) bool { return c.buffering }) {
		return false
	}
	operations := 0
	for _, c := range slices.Backward(a.requests) { // callees first, so that a result on its way to the caller is counted
		n := c.operations()
		if c.service != nil && !c.result.isSettled() {
			n-- // the caller has an operation that waits for c
		}
		operations += n
	}
	return operations <= len(a.waiting)
}
