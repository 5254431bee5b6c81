package js

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// vmWaitTimeout is how long an event waits for a busy VM.
const vmWaitTimeout = 10 * time.Second

// loadCPU is how long the top level of a script may execute.
const loadCPU = 5 * time.Second

// Once a turn has run longer than longTurn, it yields the processor at intervals of yieldEvery.
const (
	longTurn   = 50 * time.Millisecond
	yieldEvery = 500 * time.Microsecond
)

// Errors that end or prevent a turn.
var (
	// ErrCPU reports that a handler has exceeded its CPU limit.
	ErrCPU = errors.New("Durable Object exceeded its CPU time limit and was reset.") //nolint:staticcheck,revive // the original's text
	// ErrMemory reports that a VM has exceeded its memory limit.
	ErrMemory = errors.New("Durable Object's isolate exceeded its memory limit and was reset.") //nolint:staticcheck,revive // likewise
	// ErrBusy rejects an event that timed out waiting for its VM.
	ErrBusy = fmt.Errorf("%w: the JavaScript VM is busy", actor.ErrOverloaded)
)

// A turn is one entry into JavaScript: a handler call or the completion of an operation, with all
// microtasks that follow. Only the goroutine that holds the VM may access it.
type turn struct {
	vm        *vm
	turnOwner turnOwner          // nil while the script is evaluated
	scope     *continuationScope // the scope of the running code; nil if there is no turn owner
	usage     *resourceUsage
	ctx       context.Context // the context of the event that holds the input gate
	began     time.Duration   // the VM's CPU time when the turn began
	limit     time.Duration   // the turn is interrupted when the handler's CPU time reaches this limit
	yielded   time.Duration   // the VM's CPU time at the last yield
	ended     error           // the reason why the turn was interrupted, or nil

	emitted   []streamChunk  // see webAPIHost.AfterCommit
	unhandled []engine.Value // reasons of unhandled rejections

	failedWrites []failedWrite
	completed    []completedHandler
}

// streamChunk is stream output that waits for the end of the turn.
type streamChunk struct {
	scope   *continuationScope // the scope of the code that wrote the chunk
	release func(error)
}

// failedWrite is a storage write whose promise was rejected.
type failedWrite struct {
	reason  engine.Value
	scope   *continuationScope
	ignored bool // only waitUntil has seen the rejection
}

// errLostWrite resets an object that would otherwise carry on as if a write had succeeded.
var errLostWrite = errors.New("a storage write failed and the error was not handled")

// checkWrites returns an error if the rejection of a write has gone unhandled.
func (t *turn) checkWrites() error {
	for _, w := range t.failedWrites {
		if w.ignored || slices.ContainsFunc(t.unhandled, w.reason.Is) {
			t.enter(w.scope)
			return fmt.Errorf("%w: %s", errLostWrite, thrown(w.reason).Error())
		}
	}
	return nil
}

// ignored records that a rejection has reached waitUntil. If it is the rejection of a write, that
// does not count as handling it.
func (t *turn) ignored(reason engine.Value) {
	for i := range t.failedWrites {
		if w := &t.failedWrites[i]; w.reason.Is(reason) {
			w.ignored = true
		}
	}
}

func (t *turn) free() {
	for _, w := range t.failedWrites {
		w.reason.Free()
	}
	free(t.unhandled)
	t.vm.js.SetOwner(nil)
}

// interrupt implements engine.Config.Interrupt. Besides the CPU limit it enforces a wall-clock
// limit, so that a turn on a contended processor ends before the handler timeout.
func (v *vm) interrupt() bool {
	t := v.turn
	switch {
	case t == nil:
		return false
	case t.usage.cpu+v.js.CPU()-t.began >= t.limit, t.turnOwner != nil && v.busyFor() >= v.script.cpu()+handlerGrace/2:
		t.ended = ErrCPU
	case t.ctx.Err() != nil:
		t.ended = errEnded
	case t.turnOwner != nil:
		t.yield()
	}
	return t.ended != nil
}

// yield keeps a long turn from delaying other processes on the machine, whose threads would
// otherwise wait for the kernel to preempt it. See `make hogs`.
func (t *turn) yield() {
	now := t.vm.js.CPU()
	if now-t.began < longTurn || now-t.yielded < yieldEvery {
		return
	}
	yieldThread()
	t.yielded = t.vm.js.CPU()
	t.began += t.yielded - now // do not charge the script for the time spent yielding
}

// do runs f and the resulting microtasks as one turn. If it returns ErrBusy, f has not run.
func (v *vm) do(ctx context.Context, p turnOwner, f func() error) error {
	if err := v.acquire(ctx, p); err != nil {
		return err
	}
	exhausted := v.js.Err()
	defer v.release(exhausted)
	t := &turn{vm: v, turnOwner: p, ctx: ctx, began: v.js.CPU(), limit: v.script.cpu()}
	if p == nil {
		t.usage, t.limit = &resourceUsage{event: "load"}, min(v.script.runtime.cfg.CPU, loadCPU)
	} else {
		t.usage, t.scope = p.currentUsage(), p.scope(ctx)
	}
	v.turn = t
	var err error
	v.js.Turn(func() {
		v.js.SetOwner(t.owner())
		defer func() { t.scope = nil }() // so that discarding a failed turn's jobs cannot shift the blame to another invocation
		err = f()
		if drained := t.drain(); drained != nil {
			err = drained
		}
	})
	t.usage.cpu += v.js.CPU() - t.began
	switch {
	case t.ended != nil:
		return t.ended
	case errors.Is(err, engine.ErrMemory), exhausted == nil && errors.Is(v.js.Err(), engine.ErrMemory):
		return ErrMemory // even if the script caught the error, because its state may be inconsistent
	}
	return err
}

// retryWhileBusy repeats try while it returns ErrBusy. It is for events that no caller could retry.
func retryWhileBusy(try func() error) error {
	for {
		if err := try(); !errors.Is(err, ErrBusy) {
			return err
		}
	}
}

// drain runs the turn's microtasks and reports unhandled rejections. It loops because reporting a
// rejection may run getters, which can queue more microtasks.
func (t *turn) drain() error {
	for {
		err := t.vm.js.Drain()
		reasons := t.unhandled
		t.unhandled = nil
		for _, reason := range reasons {
			if err == nil && t.mayLog() {
				t.vm.script.report(t.origin(), "unhandledrejection", thrown(reason))
			}
			reason.Free()
		}
		if err != nil || len(reasons) == 0 {
			return err
		}
	}
}

// unhandled records an unhandled rejection. Reporting waits until the end of the turn, because the
// runtime handles the rejection itself if a handler returned that promise.
func (v *vm) unhandled(reason engine.Value) {
	if v.turn != nil {
		v.turn.unhandled = append(v.turn.unhandled, reason.Dup())
	}
}

// handled forgets a rejection that the runtime has taken care of.
func (t *turn) handled(reason engine.Value) {
	t.unhandled = slices.DeleteFunc(t.unhandled, func(other engine.Value) bool {
		if !other.Is(reason) {
			return false
		}
		other.Free()
		return true
	})
}

func (t *turn) origin() LogSource {
	if t.turnOwner == nil {
		return t.vm.script.origin()
	}
	return t.turnOwner.origin().in(t.span())
}

// span returns the span of the running code, or nil. Like the identity, it follows the scope.
func (t *turn) span() *tracing.Span {
	if _, ok := t.turnOwner.(*object); ok && t.scope != nil {
		return t.scope.invocation.Span(t.ctx)
	}
	return tracing.SpanOf(t.ctx)
}

func (t *turn) log() *slog.Logger { return t.vm.script.runtime.log(t.origin(), t.usage.event) }

// mayLog counts a log entry and reports whether it is within the limit.
func (t *turn) mayLog() bool {
	if t.usage.lines++; t.usage.lines == maxLines+1 {
		t.log().Warn("console output limit reached; dropping entries until the next event", "entries", maxLines)
	}
	return t.usage.lines <= maxLines
}

// completedHandler is an invocation whose handler has finished during a turn.
type completedHandler struct {
	scope     host.InvocationScope
	succeeded bool
}
