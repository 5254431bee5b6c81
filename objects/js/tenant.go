package js

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// A tenant is one of the objects or Worker requests that share a VM. Every turn belongs to one.
type tenant interface {
	// currentUsage returns the tenant's resource counters.
	currentUsage() *usage
	// origin identifies the tenant in logs.
	origin() Origin
	// scope returns the owner of the continuations that a turn with that context registers.
	scope(ctx context.Context) *continuationScope
	// postpone arranges for a continuation to run in a later turn of the tenant. It is called in a turn
	// of another tenant, and reports false if that one is to run it.
	postpone(s *continuationScope, job engine.Job) bool
	// begin registers an asynchronous operation. ctx is the turn's context.
	begin(ctx context.Context, what string) (web.AsyncOp, error)
	// resolve is Objects.Object for this tenant.
	resolve(class, name, id string) (callee, error)
	// call calls an object, and passes the result to settle in a later turn.
	call(ctx context.Context, target callee, r *http.Request, settle func(callResult)) error
	// suspend runs wait with the handler timeout paused.
	suspend(ctx context.Context, wait func()) error
	// hold keeps the tenant alive until a turn calls release.
	hold(ctx context.Context) (release func(), err error)
	// fail ends the tenant for a reason that is not its fault. It must not be called in a turn.
	fail(cause error)
}

// continuationScope is the owner of a promise continuation. Objects and Worker requests that share a VM can
// await the same promise; each continuation must still run as the tenant that registered it.
type continuationScope struct {
	tenant      tenant
	invocation  host.InvocationScope // zero for a Worker request
	transaction *exclusiveRegion     // the transaction whose callback the code belongs to, or nil
}

// checkTransaction returns an exception if the code belongs to an abandoned transaction. Its earlier
// writes were rolled back, so the rest must not take effect. s may be nil.
func (s *continuationScope) checkTransaction() error {
	if s != nil && s.transaction != nil && s.transaction.abandoned {
		return &engine.Error{Name: "Error", Message: abandonedMessage}
	}
	return nil
}

// schedule implements engine.Config.Schedule. A continuation of the running tenant stays in this
// turn, which preserves the order of microtasks. Any other gets a turn of its own tenant.
func (v *vm) schedule(owner any, job engine.Job) (as any, now bool) {
	t := v.turn
	s, ok := owner.(*continuationScope)
	switch {
	case !ok: // registered while the module was evaluated
	case s.tenant == t.tenant:
		if t.scope != nil {
			t.enter(s)
		}
	case s.tenant.postpone(s, job):
		return nil, false
	}
	return t.owner(), true
}

// owner returns the turn's scope as the engine stores it.
func (t *turn) owner() any {
	if t.scope == nil {
		return nil
	}
	return t.scope
}

// enter attributes the rest of the turn to an invocation of the same tenant.
func (t *turn) enter(s *continuationScope) {
	if o, ok := t.tenant.(*object); ok && s != t.scope {
		s.invocation.Enter(t.ctx)
		if now := o.state.Scope(t.ctx); now != s.invocation { // the turn is in another critical section
			s = &continuationScope{tenant: o, invocation: now, transaction: s.transaction}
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

// scope implements tenant.
func (o *object) scope(ctx context.Context) *continuationScope {
	return &continuationScope{tenant: o, invocation: o.state.Scope(ctx)}
}

// postpone implements tenant. The continuations of an ended activation are discarded: they could
// reveal writes that were lost with it.
func (o *object) postpone(s *continuationScope, job engine.Job) bool {
	if queued := o.postponed[s.invocation]; queued != nil {
		o.postponed[s.invocation] = append(queued, job)
		return true
	}
	if o.postponed == nil {
		o.postponed = make(map[host.InvocationScope][]engine.Job)
	}
	o.postponed[s.invocation] = []engine.Job{job}
	w := &asyncOperation{object: o}
	o.operations.add(w)
	w.resume(s.invocation.Post, func(ended error) {
		jobs := o.postponed[s.invocation]
		delete(o.postponed, s.invocation)
		resumeJobs(ended, jobs...)
	})
	return true
}

// scope implements tenant.
func (c *workerRequest) scope(context.Context) *continuationScope { return &c.own }

// postpone implements tenant. A Worker has no storage, so the continuations of a finished request
// are left to the request that triggers them.
func (c *workerRequest) postpone(_ *continuationScope, job engine.Job) bool {
	if c.ctx.Err() != nil {
		return false
	}
	c.count(1, 0)
	workerOperation{c}.Resume(func(ended error) { resumeJobs(ended, job) })
	return true
}

func resumeJobs(ended error, jobs ...engine.Job) {
	for _, job := range jobs {
		if ended != nil {
			job.Free()
		} else {
			job.Requeue()
		}
	}
}

// Limits that apply from the start of one handler of a tenant to the start of the next.
const (
	maxLines             = 256  // console entries
	maxFetches           = 1000 // outgoing requests, including redirects
	maxConcurrentFetches = 6    // requests waiting for response headers at once; further ones queue
)

// usage counts the resources that a tenant has used since its latest handler started. As in
// workerd, every new handler resets it. It is accessed only in turns.
type usage struct {
	tenantID int64  // identifies the tenant in the prelude
	event    string // the name of the handler
	cpu      time.Duration
	lines    int
	fetches  *fetchLimiter // nil until the first fetch
}

// reset starts the count for a new handler.
func (a *usage) reset(event string) { *a = usage{tenantID: a.tenantID, event: event} }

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
