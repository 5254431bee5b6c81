package js

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

const (
	// afterResponse is how long the work of a Worker may go on when its response is complete.
	afterResponse = 30 * time.Second
	// afterClient is how long it may when its client has left and it gave nothing to waitUntil: enough for listeners of the
	// request's signal.
	afterClient = 100 * time.Millisecond
)

// invocation is a call of the Worker. It has no gate: calls of a VM interleave wherever they wait.
type invocation struct {
	// Fixed once it has begun.
	vm      *vm
	objects Objects
	own     scope
	keyed   *idempotentCalls // nil if the request has no idempotency key
	ctx     context.Context  // ends with the invocation
	cancel  context.CancelFunc

	account account // changed only in turns
	result  outcome

	mu      sync.Mutex    // guards the following fields
	open    int           // work that has not finished
	held    int           // promises given to waitUntil that are not settled
	resumed []func(error) // work whose turn is to come, the first of which runs
	timer   *time.Timer   // ends the invocation; nil until the response is complete
	over    bool
}

// count notes work and promises that begin or are over.
func (c *invocation) count(open, held int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open += open
	c.held += held
	switch {
	case c.open > 0 || c.over:
	case c.timer != nil && c.held == 0:
		c.timer.Reset(0) // it cannot end within a turn
	case !c.result.isSettled() && open < 0:
		time.AfterFunc(hungAfter, c.doubtHung)
	}
}

// doubtHung collects the garbage of the VM if the handler still waits without any work, as object.doubtHung does.
func (c *invocation) doubtHung() {
	c.mu.Lock()
	idle := c.open == 0
	c.mu.Unlock()
	if idle && !c.result.isSettled() {
		c.run(func(ended error) {
			if ended == nil {
				c.vm.js.CollectGarbage()
			}
		})
	}
}

// linger ends the invocation when its work is done, or has had its time.
func (c *invocation) linger(clientLeft bool) {
	c.mu.Lock()
	busy := c.open+c.held > 0 && !c.over
	if busy {
		limit := afterResponse
		if clientLeft && c.held == 0 {
			limit = afterClient
		}
		c.timer = time.AfterFunc(limit, func() { c.fail(errEnded) })
	}
	c.mu.Unlock()
	if !busy {
		c.fail(errEnded)
	}
}

// fail implements party. The client is told of cause unless it has its response.
func (c *invocation) fail(cause error) {
	c.mu.Lock()
	over := c.over
	c.over = true
	if c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	if over {
		return
	}
	c.result.settle(cause)
	c.cancel()
	c.vm.part(c)
	c.vm.script.background.Done()
}

// books implements party.
func (c *invocation) books() *account { return &c.account }

// origin implements party.
func (c *invocation) origin() Origin { return c.vm.script.origin() }

// resolve implements party.
func (c *invocation) resolve(class, name, id string) (known, error) {
	return c.objects.Object(class, name, id)
}

// suspend implements party.
func (c *invocation) suspend(_ context.Context, wait func()) error {
	wait()
	return c.ctx.Err()
}

// hold implements party.
func (c *invocation) hold(context.Context) (release func(), err error) {
	c.count(0, 1)
	return func() { c.count(0, -1) }, nil
}

// begin implements party.
func (c *invocation) begin(context.Context, string) (web.Work, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open >= actor.MaxPending {
		return nil, actor.ErrTooMuchPending
	}
	c.open++
	return task{c}, nil
}

// call implements party. The call leaves in this turn, so that those of a stub keep their order.
func (c *invocation) call(ctx context.Context, target known, r *http.Request, settle func(answer)) error {
	work, err := c.begin(ctx, workCall)
	if err != nil {
		return err
	}
	if signal := r.Context(); signal.Done() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		context.AfterFunc(signal, cancel)
	}
	err = target.(Object).Start(ctx, r, func(response *http.Response, err error) { //nolint:errcheck // Workers resolve to nothing else
		if c.keyed != nil {
			c.keyed.observe(err)
		}
		if c.enqueue(readAnswer(c.ctx, r, response, err).to(settle)) {
			c.runResumed()
		}
	})
	if err != nil {
		work.Resume(answer{err: err}.to(settle))
	}
	return nil
}

// enqueue adds the end of some work, and reports whether the caller has to call runResumed.
func (c *invocation) enqueue(finish func(ended error)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		c.vm.later(func() { finish(errEnded) })
		return false
	}
	if c.resumed = append(c.resumed, finish); len(c.resumed) > 1 {
		return false
	}
	c.vm.script.background.Add(1)
	return true
}

// runResumed gives each piece of work that has ended a turn, in order.
func (c *invocation) runResumed() {
	defer c.vm.script.background.Done()
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; len(c.resumed) > 0; c.resumed = c.resumed[1:] {
		finish := c.resumed[0]
		c.mu.Unlock()
		c.run(finish)
		c.count(-1, 0)
		c.mu.Lock()
	}
}

// run runs finish as a turn, or tells it that the invocation is over.
func (c *invocation) run(finish func(ended error)) {
	ran := false
	err := patiently(func() error {
		return c.vm.do(c.ctx, c, func() error {
			ran = true
			finish(c.ctx.Err())
			return nil
		})
	})
	if !ran {
		c.vm.later(func() { finish(errEnded) })
	}
	if err == nil || c.ctx.Err() != nil {
		return
	}
	if c.result.isSettled() { // else it is reported with the response
		c.vm.script.report(c.origin(), "waitUntil", err)
	}
	c.fail(err)
}

// task is work outside of the VM that a call of the Worker waits for.
type task struct{ call *invocation }

// Context implements web.Work.
func (t task) Context() context.Context { return t.call.ctx }

// Emit implements web.Work. A Worker writes nothing that could be lost.
func (t task) Emit(f func(err error)) { f(nil) }

// Drop implements web.Work.
func (t task) Drop() { t.call.count(-1, 0) }

// Resume implements web.Work.
func (t task) Resume(finish func(ended error)) {
	if t.call.enqueue(finish) {
		go t.call.runResumed() // Script.Close waits for it
	}
}
