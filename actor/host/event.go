package host

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/httpbody"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// An event is a unit of work in a mailbox: a handler or a continuation. It holds the input gate
// while it runs, except at yield points.
type event struct {
	*invocation

	// Fixed before the event is posted.
	kind        events.Kind
	activates   bool // it was queued before the object was constructed
	followUp    bool // see requestmeta.FollowUpPrefix
	waitUntil   bool // a handler has asked to keep the object running for it; see wait_until.go
	body        func(ctx context.Context, ev *event)
	size        int64            // bytes counted against the mailbox
	charge      func(int64)      // charges a message to the memory budget; may be nil
	requestBody *httpbody.Buffer // nil unless it is a request with a buffered body
	name        string           // the object's name, if the caller knows it
	epoch       uint64           // required ownership epoch; 0 means any
	parentSpan  *tracing.Span    // of a request's caller; may be nil

	ctx eventContext // of the handler; set when the event runs

	act    *activation                 // changes if the event moves to the next activation
	links  eventListNode               // guarded by act.mu
	runner atomic.Pointer[eventRunner] // nil until the event runs

	// Guarded by act.mu.
	entered  *invocation // set by InvocationScope.Enter; nil means the event's own invocation
	progress eventProgress
	effects  eventBatchState
}

// eventBatchState tracks what an event has contributed to the current batch.
type eventBatchState struct {
	writers     []*invocation // invocations whose first effect is in the batch
	transaction *Transaction  // the innermost open transaction, or nil
	migrates    bool          // the event runs Migrate, whose writes must form one batch

	deferred   func(context.Context) error // see SQLPageStore.Defer; nil if there is nothing to check
	deferredBy responsibleInvocations      // blamed if the check fails
}

// isFirst reports whether the event runs the handler of its invocation, and not a continuation.
func (ev *event) isFirst() bool { return ev.kind != events.Task }

// inTransaction reports whether a transaction or migration forbids sealing the batch.
func (e *eventBatchState) inTransaction() bool { return e.transaction != nil || e.migrates }

// responseReserve returns the room that a batch needs for the result of the event's invocation.
func (ev *event) responseReserve() int {
	switch {
	case ev.key != nil:
		return idempotency.MaxChangeBytes
	case ev.attempt != nil:
		return 2 * actor.MaxCallBytes // a failed alarm is stored again, with its argument and the reason
	}
	return 0
}

type eventKey struct{}

// eventContext is the context of a handler. It has no deadline, and ends with the activation.
type eventContext struct {
	ev   *event
	done <-chan struct{}
}

// Deadline implements context.Context.
func (c *eventContext) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (c *eventContext) Done() <-chan struct{} { return c.done }

// Err implements context.Context.
func (c *eventContext) Err() error {
	select {
	case <-c.done:
		return context.Canceled
	default:
		return nil
	}
}

// Value implements context.Context.
func (c *eventContext) Value(key any) any {
	switch key.(type) {
	case eventKey:
		return c.ev
	case requestmeta.IdentityKey:
		if c.ev != nil {
			return c.ev.identity
		}
	default:
		if c.ev != nil {
			return c.ev.traceContext().Value(key)
		}
	}
	return nil
}

func eventOf(ctx context.Context) *event {
	ev, _ := ctx.Value(eventKey{}).(*event)
	return ev
}

// countsAgainstMailbox reports whether the mailbox limit applies to k. Other kinds need no limit:
// there is at most one close event per socket, a few named alarms, and one each of the other kinds.
func countsAgainstMailbox(k events.Kind) bool {
	return k == events.Request || k == events.Message || k == events.Task || k == events.Call
}

// run executes an event that holds the input gate, and returns the next event to run, if any.
func (ev *event) run() (next *event) {
	act, returned := ev.act, false
	var trace *invocationTrace
	if act.host.tracer != nil {
		trace = ev.beginTrace()
	}
	defer func() {
		if !returned {
			trace.endHandler(actor.ErrAborted)
			ev.finishAbnormally(recover())
			next = nil
		}
		trace.release(nil, false)
	}()
	if !ev.isFirst() || ev.caller.skip == nil || !ev.caller.skip() {
		ev.ctx = eventContext{ev: ev, done: act.lifecycle.done}
		ev.body(&ev.ctx, ev)
	}
	returned = true
	trace.endHandler(nil)
	ev.enforceFinished()
	return ev.finish()
}

// enforceFinished ends the activation if the handler returned while a yield or a transaction was
// still in progress.
func (ev *event) enforceFinished() {
	if detail := ev.unfinished(); detail != "" {
		ev.act.end(ev.act.fault("a handler returned too early", detail, ""), ev)
	}
}

// unfinished describes a yield or transaction that the handler left open, or returns "". Such an
// event must not seal the batch, which may hold another event's writes or half a transaction.
func (ev *event) unfinished() string {
	ev.act.mu.Lock()
	defer ev.act.mu.Unlock()
	switch {
	case ev.act.lifecycle.ended():
	case ev.progress.yielded():
		return "another goroutine is still at a yield point"
	case ev.effects.transaction != nil:
		return "a transaction was neither committed nor rolled back"
	}
	return ""
}

// finishAbnormally ends an event whose handler panicked with p. A nil p means runtime.Goexit.
func (ev *event) finishAbnormally(p any) {
	act := ev.act
	act.mu.Lock()
	ended := act.lifecycle.ended()
	act.mu.Unlock()
	switch {
	case ended && p != nil:
		// The handler most likely panicked because a method returned ErrEnded, so this is not a new failure.
		act.log().Debug("panic in a handler of an ended activation", "detail", fmt.Sprint(p))
	case p != nil:
		// A panic is how a handler discards its writes at a limit, which other clients may have used up.
		if err, _ := p.(error); !isRejection(err) && !errors.Is(err, actor.ErrObjectFull) {
			ev.countFailure()
		}
		act.end(act.faultContext(ev.traceContext(), "panic in a handler", fmt.Sprint(p), string(debug.Stack())), ev)
	case !ended:
		act.end(act.fault("a handler exited its goroutine", "runtime.Goexit", ""), ev)
	}
	act.mu.Lock()
	now := ev.finishLocked()
	act.flushAndUnlock()
	act.host.eventDone(act, ev, now)
}

// finish seals the event's batch and gives the input gate to the next event.
func (ev *event) finish() (next *event) {
	act := ev.act
	if ev.kind == events.Close {
		act.mu.Lock()
		if !act.lifecycle.ended() {
			act.markAppliedLocked(ev.invocation)
		}
		act.mu.Unlock()
	}
	act.seal(ev)
	act.mu.Lock()
	ev.concludeLocked()
	now := ev.finishLocked()
	if act.gate.release(ev) {
		next = act.grantLocked(now)
	}
	act.flushAndUnlock()
	act.host.eventDone(act, ev, now)
	return next
}

// finishLocked marks the event as finished, and returns the time.
func (ev *event) finishLocked() (now time.Duration) {
	host := ev.act.host
	now = host.runners.now()
	ev.progress.stopRunning(now)
	if ev.isFirst() {
		ev.completed = true
	}
	ev.suspendLocked()
	host.work.addRunning(ev, -1)
	if ev.act.gate.finish(ev) {
		host.runners.returned()
	}
	ev.act.maybeDeactivateLocked()
	return now
}

// suspendLocked releases the throttle capacity and crash mark of an event that ends or yields.
func (ev *event) suspendLocked() {
	act := ev.act
	act.host.throttle.releaseEvent(ev)
	act.crashes.unmark(ev)
	if act.crashes.dirty() {
		act.host.work.spawn(act.saveQuarantineStateLocked()) // safe, because Host.Close is still waiting for this event
	}
}

// reacquire waits for the input gate after a yield. It returns ErrEnded if the activation has
// ended.
func (ev *event) reacquire() error {
	act := ev.act
	act.mu.Lock()
	resume, err := act.gate.reacquire(ev, act.host.runners.now())
	if resume == nil {
		act.mu.Unlock()
		return err
	}
	act.grantAndUnlock()
	select {
	case <-resume:
		return nil
	case <-act.lifecycle.done:
		return actor.ErrEnded
	}
}

// limit returns how long the event may hold the input gate without yielding. The total duration of
// an alarm handler is limited separately, by runAlarm.
func (ev *event) limit() time.Duration {
	switch {
	case ev.progress.blockDepth > 0:
		return blockTimeout
	case ev.kind == events.Alarm:
		return ev.act.class.AlarmTimeout
	}
	return ev.act.class.HandlerTimeout
}

// startWatchdogLocked restarts the event's timeout from zero. The event must hold the input gate.
func (ev *event) startWatchdogLocked() {
	ev.act.gate.watchdog.start(ev.act.host.runners.now(), ev.limit())
}

// expire ends the activation because the event has timed out. If the handler is still running, this
// node rejects requests to the object until the handler returns.
func (ev *event) expire() {
	act := ev.act
	act.mu.Lock()
	expired, stuck := act.gate.expire(ev)
	ran := act.host.runners.now() - ev.progress.began
	act.mu.Unlock()
	if !expired {
		return
	}
	ev.countFailure()
	ev.traceIn(ev).abort(actor.ErrHandlerTimeout)
	act.end(actor.ErrHandlerTimeout, ev)
	act.host.events.GateTimeout(act.class.Name)
	ev.report(ran, true)
	if stuck {
		act.host.runners.abandon()
	}
}

func (ev *event) report(ran time.Duration, expired bool) {
	act := ev.act
	stack := act.host.runners.stack(ev.runner.Load())
	act.log().WarnContext(ev.traceContext(), "slow handler", "kind", ev.kind.String(),
		"ran", ran.Round(time.Millisecond), "ended", expired, "stack", stack)
	act.host.events.StackLogged(act.class.Name)
}

func (ev *event) outcomeOf(cause error) error {
	ev.act.mu.Lock()
	defer ev.act.mu.Unlock()
	return ev.outcome(cause, ev.act.outputs.lost)
}

// fail tells the caller of an invocation, at most once, that there will be no result.
func (act *activation) fail(inv *invocation, err error) {
	act.mu.Lock()
	fail := inv.caller.take()
	act.mu.Unlock()
	if fail != nil {
		fail(err)
	}
}

// unfinishedEventList is an intrusive circular list of the events that have started and not finished, in
// start order. The zero value is empty. It is guarded by activation.mu.
type unfinishedEventList struct {
	first *event
}

type eventListNode struct {
	prev, next *event
}

func (o *unfinishedEventList) empty() bool { return o.first == nil }

func (o *unfinishedEventList) add(ev *event) {
	if o.first == nil {
		o.first = ev
		ev.links = eventListNode{ev, ev}
		return
	}
	last := o.first.links.prev
	ev.links = eventListNode{last, o.first}
	last.links.next = ev
	o.first.links.prev = ev
}

// remove does nothing if ev is not in the list.
func (o *unfinishedEventList) remove(ev *event) {
	before, after := ev.links.prev, ev.links.next
	if after == nil {
		return
	}
	ev.links = eventListNode{}
	if after == ev {
		o.first = nil
		return
	}
	before.links.next = after
	after.links.prev = before
	if o.first == ev {
		o.first = after
	}
}

// all iterates over the events. The loop body may remove the current one.
func (o *unfinishedEventList) all() iter.Seq[*event] {
	return func(yield func(*event) bool) {
		for ev := o.first; ev != nil; {
			next := ev.links.next
			if next == o.first {
				next = nil
			}
			if !yield(ev) {
				return
			}
			ev = next
		}
	}
}

func (o *unfinishedEventList) any(match func(ev *event) bool) bool {
	for ev := range o.all() {
		if match(ev) {
			return true
		}
	}
	return false
}
