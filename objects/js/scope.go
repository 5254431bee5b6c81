package js

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// continuationScope is the owner of a promise continuation. Objects and Worker requests that share a VM can
// await the same promise; each continuation must still run as the tenant that registered it.
type continuationScope struct {
	tenant     tenant
	invocation actor.Scope // zero for a Worker request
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
			s = &continuationScope{tenant: o, invocation: now}
		}
	}
	t.scope = s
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
		o.postponed = make(map[actor.Scope][]engine.Job)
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
