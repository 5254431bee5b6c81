package host

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

// An event is a unit of work in a mailbox: a handler or a continuation. It holds the input gate
// while it runs, except at yield points.
type event struct {
	*invocation

	// Fixed before the event is posted.
	kind        events.Kind
	body        func(ctx context.Context, ev *event)
	size        int64         // bytes counted against the mailbox
	charge      func(int64)   // charges a message to the memory budget; may be nil
	requestBody *bufferedBody // nil unless it is a request with a buffered body
	name        string        // of the object, if the caller knows it
	epoch       uint64        // required ownership epoch; 0 means any

	act    *activation                 // changes if the event moves to the next activation
	links  eventLinks                  // guarded by act.mu
	runner atomic.Pointer[eventRunner] // nil until the event runs

	// Guarded by act.mu.
	entered  *invocation // set by Scope.Enter; nil means the event's own
	progress eventProgress
	effects  eventEffects
}

// eventProgress is the scheduling state of an event.
type eventProgress struct {
	posted     time.Time
	began      time.Time        // zero until the event first holds the gate
	resume     chan struct{}    // capacity 1; signals that the gate was reacquired
	section    *criticalSection // the critical section at the last yield point, or nil
	blockDepth int32            // nesting depth of BlockConcurrencyWhile
	yielded    bool             // at a yield point
	parked     bool             // waiting without a goroutine; see Pending
	awaiting   bool             // in Pending.Await; the effects of other events count as its own
	reported   bool             // the watchdog has logged its stack
	finished   bool
	postponed  bool // it waits for a shard handover, and its handler has not started
	throttled  bool // counted by largeEventThrottle
}

// eventEffects is the event's part in the current batch.
type eventEffects struct {
	writers     []*invocation // invocations whose first effect is in the batch
	transaction *Transaction  // the innermost open transaction, or nil
	migrates    bool          // the event runs Migrate, whose writes must form one batch

	deferred   func(context.Context) error // see Pages.Defer; nil if there is nothing to check
	deferredBy attribution                 // blamed if the check fails
}

// isFirst reports whether the event runs the handler of its invocation, and not a continuation.
func (ev *event) isFirst() bool { return ev.kind != events.Task }

// inTransaction reports whether a transaction or migration forbids sealing the batch.
func (e *eventEffects) inTransaction() bool { return e.transaction != nil || e.migrates }

// fromClient reports whether the event is a client request. In a cluster, only object calls require
// an ownership epoch.
func (ev *event) fromClient() bool { return ev.kind == events.Request && ev.epoch == 0 }

// responseReserve returns the batch capacity reserved for storing an idempotent response.
func (ev *event) responseReserve() int {
	if ev.key == nil {
		return 0
	}
	return idempotency.MaxChangeBytes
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
	if _, ok := key.(eventKey); ok {
		return c.ev
	}
	return nil
}

func eventOf(ctx context.Context) *event {
	ev, _ := ctx.Value(eventKey{}).(*event)
	return ev
}

// countsAgainstMailbox reports whether the mailbox limit applies to k. Closes are limited by the
// number of sockets, and there is at most one alarm and one start.
func countsAgainstMailbox(k events.Kind) bool {
	return k == events.Request || k == events.Message || k == events.Task
}
