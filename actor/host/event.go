package host

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

// event is what a mailbox holds: one run of the object's code. Its goroutine
// holds the object's gate, except in outside waits.
type event struct {
	*invocation

	// Fixed before the event is posted.
	kind  events.Kind
	body  func(ctx context.Context, ev *event)
	size  int64       // bytes counted against the mailbox
	hold  func(int64) // counts the bytes of a message; may be nil
	held  *heldBody   // of a request; nil = it has none, or streams it
	name  string      // of the object, if the caller knows it
	under uint64      // the ownership under which it must be posted; 0 = any

	act    *activation            // where it was posted; another one if it moves on before it began
	open   neighbours             // guarded by act.mu
	runner atomic.Pointer[runner] // of the goroutine that runs it; nil before

	// Guarded by act.mu.
	entered  *invocation // set by Scope.Enter; nil means the event's own
	progress progress
	effects  effects
}

// progress is how far an event has come at the gate, which alone changes it.
type progress struct {
	posted    time.Time
	began     time.Time     // zero until the event first holds the gate
	resume    chan struct{} // one slot: the gate was given back; nil before the first outside wait
	section   *section      // of State.Block to which it belonged when it last waited; nil = none
	block     int32         // nested BlockConcurrencyWhile: the gate stays closed in outside waits
	outside   bool          // in an outside wait
	parked    bool          // likewise, without a goroutine, see Pending
	shares    bool          // likewise, and answers for what the others do, see Pending.Await
	reported  bool          // its stack was logged because it runs for long
	over      bool
	postponed bool // it waits for a shard handover, and its handler has not started
	bulky     bool // it counts as under way, see bulk
}

// effects is the event's part in the current batch.
type effects struct {
	writers     []*invocation // invocations whose first effect is in the batch
	transaction *Transaction  // the innermost open transaction, or nil
	migrates    bool          // the event runs Migrate, whose writes must form one batch

	deferred   func(context.Context) error // see Pages.Defer; nil if there is nothing to check
	deferredBy attribution                 // blamed if the check fails
}

// isFirst reports whether the event runs the handler of its invocation, and not a continuation.
func (ev *event) isFirst() bool { return ev.kind != events.Task }

// whole reports whether the event's batch must not be sealed now.
func (e *effects) whole() bool { return e.transaction != nil || e.migrates }

// fromClient reports whether the event is a client's call: those of other objects are
// posted under an ownership, unless the node is a cluster by itself.
func (ev *event) fromClient() bool { return ev.kind == events.Request && ev.under == 0 }

// answerRoom returns what a batch must leave free for the event's answer.
func (ev *event) answerRoom() int {
	if ev.key == nil {
		return 0
	}
	return idempotency.MaxChangeBytes
}

type eventKey struct{}

// eventContext names its event. It ends with the activation, not with the
// client's request, and has no deadline.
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

// bounded reports whether events of the kind count against the mailbox. Closes are
// bounded by the sockets, and there is at most one alarm and one start.
func bounded(k events.Kind) bool {
	return k == events.Request || k == events.Message || k == events.Task
}
