package js

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

const (
	// waitUntilTimeout is how long a Worker request may continue after its response is complete.
	waitUntilTimeout = 30 * time.Second
	// disconnectGrace is how long a Worker request may continue after the client disconnects,
	// unless it called waitUntil. This gives listeners of the request's abort signal time to run.
	disconnectGrace = 100 * time.Millisecond
)

var errLingered = fmt.Errorf("%w: the time after the response has run out", errEnded)

// workerRequest is one request to the Worker. It has no input gate: the requests of a VM interleave
// at every await.
type workerRequest struct {
	// Immutable once the request has started.
	vm      *vm
	objects ObjectResolver
	own     continuationScope
	service *serviceCall    // nil unless a service binding made the request
	ctx     context.Context // ends with the request
	cancel  context.CancelFunc

	releases     map[string]func() bool // see releaseAtEnd; changed only in turns
	usage        resourceUsage          // changed only in turns
	storeHandles storeHandles           // changed only in turns
	result       handlerResult

	mu      sync.Mutex    // guards the following fields
	open    int           // the number of unfinished operations
	polls   int           // how many of them wait for callbacks; see polling
	timers  int           // how many of them are timers
	held    int           // the number of unsettled promises passed to waitUntil
	resumed []func(error) // completions waiting for a turn; the first is running
	timer   *time.Timer   // ends the request; nil until the response is complete
	ended   bool

	serving   bool // a client's WebSocket is open, so the response is not complete
	responded bool // linger was called
}

// count adjusts the numbers of pending operations and waitUntil promises.
func (c *workerRequest) count(open, held int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open += open
	c.held += held
	switch {
	case c.open > c.polls || c.ended:
	case c.timer != nil && c.held == 0:
		c.timer.Reset(0) // end the request from the timer, because it must not end during one of its turns
	case !c.result.isSettled() && open < 0:
		time.AfterFunc(hungAfter, c.checkHung)
	}
}

// working reports whether a stopping node should wait for the request. A timer alone, such as the
// timeout of a finished call, is no reason.
func (c *workerRequest) working() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.ended && (c.held > 0 || c.open > c.polls+c.timers || !c.result.isSettled())
}

// checkHung detects a handler whose promise can never settle; see object.checkHung.
func (c *workerRequest) checkHung() {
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

// linger is called after the response. It ends the request once pending work finishes, or after limit.
func (c *workerRequest) linger(limit time.Duration, clientLeft bool) {
	c.mu.Lock()
	if c.responded = true; c.serving { // serve calls linger again
		c.mu.Unlock()
		return
	}
	busy := c.open-c.polls+c.held > 0 && !c.ended
	if busy {
		if clientLeft && c.held == 0 {
			limit = disconnectGrace
		}
		c.timer = time.AfterFunc(limit, func() { c.fail(errLingered) })
	}
	c.mu.Unlock()
	if !busy {
		c.fail(errEnded)
	}
}

// fail implements turnOwner. The error is reported to the client unless a response was already
// sent.
func (c *workerRequest) fail(cause error) {
	c.mu.Lock()
	over, dropsWork := c.ended, c.held > 0
	c.ended = true
	if c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	if over {
		return
	}
	if dropsWork {
		c.vm.script.runtime.log(c.origin(), "waitUntil").Warn("unfinished waitUntil work was dropped", "reason", cause)
	}
	c.result.settle(cause)
	c.cancel()
	c.vm.removeTurnOwner(c)
	c.vm.script.background.Done()
}

// currentUsage implements turnOwner.
func (c *workerRequest) currentUsage() *resourceUsage { return &c.usage }

// lifetime implements turnOwner.
func (c *workerRequest) lifetime() context.Context { return c.ctx }

// origin implements turnOwner.
func (c *workerRequest) origin() LogSource { return c.vm.script.origin().in(tracing.SpanOf(c.ctx)) }

// resolve implements turnOwner.
func (c *workerRequest) resolve(class, name, id string) (callee, error) {
	return c.objects.Object(class, name, id)
}

// suspend implements turnOwner.
func (c *workerRequest) suspend(_ context.Context, wait func()) error {
	wait()
	return c.ctx.Err()
}

// hold implements turnOwner.
func (c *workerRequest) hold(context.Context) (release func(), err error) {
	c.count(0, 1)
	return func() { c.count(0, -1) }, nil
}

// begin implements turnOwner.
func (c *workerRequest) begin(context.Context) (web.AsyncOp, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open >= actor.MaxPending {
		return nil, actor.ErrTooMuchPending
	}
	c.open++
	return workerAsyncOperation{c}, nil
}

// beginTimer is begin for a timer.
func (c *workerRequest) beginTimer(ctx context.Context) (web.AsyncOp, error) {
	if _, err := c.begin(ctx); err != nil {
		return nil, err
	}
	c.countTimers(1)
	return workerTimer{workerAsyncOperation{c}}, nil
}

func (c *workerRequest) countTimers(delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timers += delta
}

// call implements turnOwner. The call starts, or is queued, in this turn, which keeps the calls of a stub
// in order.
func (c *workerRequest) call(ctx context.Context, target callee, r *http.Request, settle func(callResult)) error {
	work, err := c.begin(ctx)
	if err != nil {
		return err
	}
	if signal := r.Context(); signal.Done() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		context.AfterFunc(signal, cancel)
	}
	if requestmeta.RPCMethod(r.Context()) == targetPoll {
		settle = c.polling(settle)
	}
	if outbound.IsUpgrade(r) {
		dial := new(record.SocketDial)
		ctx, settle = record.WithSocketDial(ctx, dial), c.dialled(dial, settle)
	}
	done := func(response *http.Response, err error) {
		if c.enqueue(readCallResult(c.ctx, r, response, err).completion(settle)) {
			c.runResumed()
		}
	}
	handle := target.(ObjectHandle) //nolint:errcheck // Workers resolve to nothing else
	if err := handle.Start(ctx, r, done); err != nil {
		work.Resume(callResult{err: err}.completion(settle))
	}
	return nil
}

// enqueue queues a completion, and reports whether the caller must call runResumed.
func (c *workerRequest) enqueue(finish func(ended error)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		c.vm.deferCleanup(func() { finish(errEnded) })
		return false
	}
	if c.resumed = append(c.resumed, finish); len(c.resumed) > 1 {
		return false
	}
	c.vm.script.background.Add(1)
	return true
}

// runResumed runs each queued completion as a turn, in order.
func (c *workerRequest) runResumed() {
	defer c.vm.script.background.Done()
	runtime.Gosched() // see "Order of work" in DESIGN.md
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

// run runs finish as a turn, or passes it an error if the request has ended.
func (c *workerRequest) run(finish func(ended error)) {
	ran := false
	err := retryWhileBusy(func() error {
		return c.vm.do(c.ctx, c, func() error {
			ran = true
			finish(c.ctx.Err())
			return nil
		})
	})
	if !ran {
		c.vm.deferCleanup(func() { finish(errEnded) })
	}
	if err == nil || c.ctx.Err() != nil {
		return
	}
	if c.result.isSettled() { // if the response is still pending, ServeWorker reports the error
		c.vm.script.report(c.origin(), "waitUntil", err)
	}
	c.fail(err)
}

type workerAsyncOperation struct{ request *workerRequest }

// Context implements web.AsyncOp.
func (t workerAsyncOperation) Context() context.Context { return t.request.ctx }

// AfterCommit implements web.AsyncOp. It calls f at once, because a Worker has no writes to commit.
func (t workerAsyncOperation) AfterCommit(f func(err error)) { f(nil) }

// Cancel implements web.AsyncOp.
func (t workerAsyncOperation) Cancel() { t.request.count(-1, 0) }

// Resume implements web.AsyncOp.
func (t workerAsyncOperation) Resume(finish func(ended error)) {
	if t.request.enqueue(finish) {
		go t.request.runResumed() // Script.Close waits for this goroutine
	}
}

type workerTimer struct{ workerAsyncOperation }

// Cancel implements web.AsyncOp.
func (t workerTimer) Cancel() {
	t.request.countTimers(-1)
	t.workerAsyncOperation.Cancel()
}

// Resume implements web.AsyncOp.
func (t workerTimer) Resume(finish func(ended error)) {
	t.request.countTimers(-1)
	t.workerAsyncOperation.Resume(finish)
}
