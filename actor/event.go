package actor

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// event is what a mailbox holds: one run of the object's code. Its goroutine
// holds the object's gate, except in outside waits.
type event struct {
	// Fixed before the event is posted.
	kind  events.Kind
	body  func(ctx context.Context, ev *event)
	size  int64            // bytes counted against the mailbox
	hold  func(int64)      // counts the bytes of a message; may be nil
	held  *heldBody        // of a request; nil = it has none, or streams it
	key   *idempotency.Key // of a request; nil = it has none
	name  string           // of the object, if the caller knows it
	under uint64           // the ownership under which it must be posted; 0 = any
	root  *event           // of pending work: the handler from which it follows, see origin

	act    *activation            // where it was posted; another one if it moves on before it began
	open   neighbours             // guarded by act.mu
	runner atomic.Pointer[runner] // of the goroutine that runs it; nil before

	// Guarded by act.mu.
	caller   caller
	source   source
	progress progress
	effects  effects
}

// origin returns the handler whose work the event does: itself, unless it is the end of pending work.
func (ev *event) origin() *event { return cmp.Or(ev.root, ev) }

// caller is who waits for the answer of an event.
type caller struct {
	fail func(err error) // tells it that no answer will come; may be nil
	skip func() bool     // it does not wait any more; may be nil. Called without the lock
	told bool            // fail was called, or is about to be
}

// take returns fail the first time; nil: the caller is not to be told, or was told.
func (c *caller) take() (fail func(err error)) {
	if c.told {
		return nil
	}
	c.told = true
	return c.fail
}

// source is the socket from which a message or a close comes. Other events have none.
type source struct {
	conn   record.SocketID // by which it comes; zero = the event has no place among those of its socket
	number uint64          // of a message within its connection
	// socket is nil until the event has found it, but set from the beginning if
	// the socket was lost before this activation.
	socket *Socket
	acked  bool // the gateway was told that the event is over, or shall not be told
}

// closes returns the connection whose end a close tells.
func (s *source) closes() record.SocketID {
	if s.socket != nil {
		return s.socket.conn
	}
	return s.conn
}

// progress is how far an event has come at the gate, which alone changes it.
type progress struct {
	posted   time.Time
	began    time.Time     // zero until the event first holds the gate
	resume   chan struct{} // one slot: the gate was given back; nil before the first outside wait
	section  *section      // of State.Block to which it belonged when it last waited; nil = none
	block    int32         // nested BlockConcurrencyWhile: the gate stays closed in outside waits
	outside  bool          // in an outside wait
	parked   bool          // likewise, without a goroutine, see Pending
	shares   bool          // likewise, and answers for what the others do, see Pending.Await
	reported bool          // its stack was logged because it runs for long
	over     bool
	bulky    bool // it counts as under way, see bulk
}

// effects is what an event has done, as far as it decides what its caller may be told.
type effects struct {
	batch       uint64       // number of the first batch that it has sealed; 0 = none
	transaction *Transaction // the innermost one that is open; nil = none
	migrates    bool         // it runs Migrate, whose batch must be whole
	outside     bool         // something left that no refusal can take back: a call, an outside function

	deferred func(context.Context) error // see Pages.Defer; nil = there is nothing to check
}

// whole reports whether the event's batch must not be sealed now.
func (e *effects) whole() bool { return e.transaction != nil || e.migrates }

// fate returns what the event's caller learns when the cause keeps the event's output from
// leaving: a refusal only if certainly nothing of the event took effect.
func (e *effects) fate(cause error, lost loss) error {
	switch {
	case e.outside:
		return record.ErrOutcomeUnknown
	case e.batch == 0 && isRefusal(cause):
		return cause
	case e.batch == 0:
		return record.ErrRefused
	case lost.batch != 0 && e.batch >= lost.batch:
		return lost.cause // of this batch or one before it: no later one is applied
	default:
		return record.ErrOutcomeUnknown
	}
}

// fromClient reports whether the event is a client's call: those of other objects are
// posted under an ownership, unless the node is a cluster by itself.
func (ev *event) fromClient() bool { return ev.kind == events.Request && ev.under == 0 }

// answerRoom returns what a batch must leave free for the event's answer.
func (ev *event) answerRoom() int {
	if ev == nil || ev.key == nil {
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
