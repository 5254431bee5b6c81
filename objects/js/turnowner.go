package js

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// A turnOwner is the object or Worker request for which JavaScript runs. Many can share one VM.
type turnOwner interface {
	currentUsage() *resourceUsage
	// origin identifies the turn owner in logs.
	origin() LogSource
	// lifetime returns a context that is done when the activation or request has ended.
	lifetime() context.Context
	// scope returns the scope for promise continuations registered in the turn whose context is
	// ctx.
	scope(ctx context.Context) *continuationScope
	// postpone schedules a continuation for a later turn of the receiver. It is called during
	// another owner's turn. If it returns false, the continuation runs in the current turn instead.
	postpone(s *continuationScope, job engine.PromiseJob) bool
	// begin registers an asynchronous operation. ctx is the turn's context.
	begin(ctx context.Context) (web.AsyncOp, error)
	// resolve looks up an object, like ObjectResolver.Object.
	resolve(class, name, id string) (callee, error)
	// stores returns the handles to KV namespaces and D1 databases. They may be used only in turns.
	stores() *storeHandles
	// call calls an object, and passes the result to settle in a later turn.
	call(ctx context.Context, target callee, r *http.Request, settle func(callResult)) error
	// suspend runs wait with the handler timeout paused.
	suspend(ctx context.Context, wait func()) error
	// hold keeps the turn owner alive until a turn calls release.
	hold(ctx context.Context) (release func(), err error)
	// fail ends the activation or request because of a failure outside its own code, such as a
	// broken VM. It must not be called in one of the receiver's own turns.
	fail(cause error)
}

// continuationScope identifies who registered a promise continuation. Several objects and Worker
// requests can await the same promise, and each continuation must run on behalf of the right one.
type continuationScope struct {
	turnOwner   turnOwner
	invocation  host.InvocationScope // zero for a Worker request
	transaction *exclusiveRegion     // the transaction whose callback the code belongs to, or nil
	closed      actor.Socket         // see closedSocketKey; usually nil

	chain *serviceChain // nil unless a service call led to the code
}

// checkTransaction returns an exception if the running code belongs to an abandoned transaction.
// The transaction was rolled back, so its later writes must not take effect either. s may be nil.
func (s *continuationScope) checkTransaction() error {
	if s != nil && s.transaction != nil && s.transaction.abandoned {
		return &engine.Error{Name: "Error", Message: abandonedMessage}
	}
	return nil
}

// schedule implements engine.Config.Schedule. Continuations of the running object or Worker request
// stay in this turn, which preserves microtask order. Other continuations get a separate turn.
func (v *vm) schedule(owner any, job engine.PromiseJob) (as any, now bool) {
	t := v.turn
	s, ok := owner.(*continuationScope)
	switch {
	case !ok: // the continuation was registered during module evaluation and has no owner
	case s.turnOwner == t.turnOwner:
		if t.scope != nil {
			t.enter(s)
		}
	case s.turnOwner.postpone(s, job):
		return nil, false
	}
	return t.owner(), true
}

// owner returns the turn's scope as an argument for engine.VM.SetOwner, avoiding a typed nil.
func (t *turn) owner() any {
	if t.scope == nil {
		return nil
	}
	return t.scope
}

// enter attributes the rest of the turn to scope s, which must belong to the turn's owner.
func (t *turn) enter(s *continuationScope) {
	if o, ok := t.turnOwner.(*object); ok && s != t.scope {
		s.invocation.Enter(t.ctx)
		if now := o.state.Scope(t.ctx); now != s.invocation { // the turn is in another critical section
			moved := *s
			moved.invocation, s = now, &moved
		}
	}
	t.scope = s
}

// setScope changes the scope of the running code, and keeps its AsyncLocalStorage frame.
func (t *turn) setScope(s *continuationScope) {
	t.scope = s
	frame := t.vm.js.Frame()
	t.vm.js.SetOwner(s)
	t.vm.js.SwapFrame(frame).Free()
}

// scope implements turnOwner.
func (o *object) scope(ctx context.Context) *continuationScope {
	return &continuationScope{turnOwner: o, invocation: o.state.Scope(ctx), closed: closedSocketOf(ctx), chain: serviceChainOf(ctx)}
}

// postpone implements turnOwner. If the activation has ended, its continuations are discarded,
// because they could reveal writes that were never committed.
func (o *object) postpone(s *continuationScope, job engine.PromiseJob) bool {
	if queued := o.postponed[s.invocation]; queued != nil {
		o.postponed[s.invocation] = append(queued, job)
		return true
	}
	if o.postponed == nil {
		o.postponed = make(map[host.InvocationScope][]engine.PromiseJob)
	}
	o.postponed[s.invocation] = []engine.PromiseJob{job}
	w := &asyncOperation{object: o}
	o.operations.add(w)
	w.resume(s.invocation.Post, func(ended error) {
		jobs := o.postponed[s.invocation]
		delete(o.postponed, s.invocation)
		resumeJobs(ended, jobs...)
	})
	return true
}

// scope implements turnOwner.
func (c *workerRequest) scope(context.Context) *continuationScope { return &c.own }

// postpone implements turnOwner. If the request has finished, its continuations run in the turn
// that triggers them. This is safe because a Worker has no storage.
func (c *workerRequest) postpone(_ *continuationScope, job engine.PromiseJob) bool {
	if c.ctx.Err() != nil {
		return false
	}
	c.count(1, 0)
	workerAsyncOperation{c}.Resume(func(ended error) { resumeJobs(ended, job) })
	return true
}

func resumeJobs(ended error, jobs ...engine.PromiseJob) {
	for _, job := range jobs {
		if ended != nil {
			job.Free()
		} else {
			job.Requeue()
		}
	}
}

// These limits apply to each object or Worker request. They reset whenever a handler starts.
const (
	maxLines             = 256  // console entries
	maxFetches           = 1000 // outgoing requests, including redirects
	maxConcurrentFetches = 6    // requests waiting for response headers at once; further ones queue
)

// resourceUsage counts the resources used by an object or Worker request. As in workerd, the counts
// reset whenever a handler starts. It is accessed only in turns.
type resourceUsage struct {
	turnOwnerID int64  // identifies the turn owner in the prelude
	event       string // the name of the handler
	cpu         time.Duration
	lines       int
	fetches     *fetchLimiter // nil until the first fetch

	serviceCalls *serviceCounter // nil until the first service call
}

func (a *resourceUsage) reset(event string) {
	*a = resourceUsage{turnOwnerID: a.turnOwnerID, event: event}
}

// fetchLimiter enforces maxFetches and maxConcurrentFetches.
type fetchLimiter struct {
	transport http.RoundTripper
	slots     chan struct{}
	sent      atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (f *fetchLimiter) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := f.admit(r.Context()); err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	defer func() { <-f.slots }()
	return f.transport.RoundTrip(r)
}

func (f *fetchLimiter) admit(ctx context.Context) error {
	if f.transport == nil {
		return errors.New("outbound requests are disabled on this node")
	}
	if f.sent.Add(1) > maxFetches {
		return &engine.Error{Name: "Error", Message: fmt.Sprintf("Too many subrequests. An event may make %d: continue in an alarm.", maxFetches)}
	}
	select {
	case f.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
