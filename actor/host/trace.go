package host

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// invocationTrace holds the spans of an invocation. It only observes, and never delays an event or
// an output. The invocation's span begins when its event is posted. It ends when the handler has
// returned, its batches have an outcome, and its outputs have passed the gate. The methods do nothing
// if the receiver is nil.
type invocationTrace struct {
	// Immutable.
	span    *tracing.Span
	handler *tracing.Span   // the parent of the calls that the invocation makes
	ctx     context.Context // holds handler

	returned atomic.Bool // the handler has returned

	mu      sync.Mutex // guards the following fields; leaf lock
	holds   int        // the handler, and each pending batch or output; 0 once the span has ended
	busy    time.Time  // when the handler or the last commit ended
	failure error
}

// beginTrace starts the spans of an invocation whose handler is about to run. It returns nil if the
// invocation belongs to no trace.
func (ev *event) beginTrace() *invocationTrace {
	tracer, class, object := ev.act.host.tracer, ev.act.class.Name, ev.act.target.ID
	queued := ev.act.host.runners.now() - ev.progress.posted
	posted := time.Now().Add(-queued) // the wall clock may have been set since the origin
	var span *tracing.Span
	switch ev.kind {
	case events.Request:
		span = ev.parentSpan.ObjectRequest(class, object, posted)
	case events.Message:
		span = tracer.Event(tracing.SocketMessage, class, object, posted)
	case events.Close:
		span = tracer.Event(tracing.SocketClose, class, object, posted)
	case events.Call:
		span = ev.parentSpan.DurableCall(class, object, posted)
	case events.Alarm, events.NamedAlarm:
		span = tracer.Event(tracing.Alarm, class, object, posted)
	default:
	}
	if span == nil {
		return nil
	}
	t := &invocationTrace{span: span, handler: span.Handler(posted, ev.activates), holds: 1}
	t.ctx = tracing.WithSpan(context.Background(), t.handler)
	ev.trace.Store(t)
	return t
}

// tracedBackground is how long the work that a handler leaves behind belongs to its trace.
const tracedBackground = 30 * time.Second

// traceIn returns the trace of the work that the running event ev does for the invocation, or nil. Ticks
// and chains of timers can outlive their handler by days, so they then belong to no trace.
func (inv *invocation) traceIn(ev *event) *invocationTrace {
	t := inv.trace.Load()
	if t == nil || t.returned.Load() && !ev.isHandler() &&
		(ev.progress.ofTick || ev.act.host.runners.now()-ev.progress.since > tracedBackground) {
		return nil
	}
	return t
}

// traceContext returns a context that holds only the span of the event's handler, for use in logs.
func (ev *event) traceContext() context.Context {
	if t := ev.traceIn(ev); t != nil {
		return t.ctx
	}
	return context.Background()
}

// Span returns the span of the scope's handler, or nil. ctx must belong to the running event.
func (s InvocationScope) Span(ctx context.Context) *tracing.Span {
	if t := s.inv.traceIn(eventOf(ctx)); t != nil {
		return t.handler
	}
	return nil
}

// endHandler ends the handler's span. Only the first call counts.
func (t *invocationTrace) endHandler(err error) {
	if t == nil || t.returned.Swap(true) {
		return
	}
	t.handler.End(err)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy, t.failure = time.Now(), cmp.Or(t.failure, err)
}

// abort ends both spans at once, because a handler that has timed out may never return.
func (t *invocationTrace) abort(err error) {
	if t != nil {
		t.endHandler(err)
		t.span.End(err)
	}
}

// hold keeps the invocation's span open until the matching release. It reports false if the span has
// ended or is not recorded.
func (t *invocationTrace) hold() bool {
	if t == nil || !t.span.Sampled() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holds == 0 {
		return false
	}
	t.holds++
	return true
}

// release ends a hold. gated is set if the hold was for an output.
func (t *invocationTrace) release(err error, gated bool) {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.holds--
	t.failure = cmp.Or(t.failure, err)
	last, busy, failure := t.holds == 0, t.busy, t.failure
	t.mu.Unlock()
	if !last {
		return
	}
	if gated { // the output has waited for the batches of other invocations, or for an ownership proof
		t.span.Waited(tracing.OutputGateWait, busy)
	}
	t.span.End(failure)
}

// traceCommit starts the span of a batch, and returns a callback that ends the span and calls done.
func (t *invocationTrace) traceCommit(bytes int, done func(error)) func(error) {
	if t == nil || !t.span.Sampled() {
		return done
	}
	commit, held := t.span.Commit(bytes), t.hold()
	return func(err error) {
		commit.End(err)
		if held {
			t.mu.Lock()
			t.busy = time.Now()
			t.mu.Unlock()
			t.release(err, false)
		}
		done(err)
	}
}

// traceOutput returns a callback for gatedOutput.send that notes the output's release and calls send.
func (t *invocationTrace) traceOutput(send func(error)) func(error) {
	if !t.hold() {
		return send
	}
	return func(err error) {
		t.release(err, true)
		send(err)
	}
}
