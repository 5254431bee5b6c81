package host

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/durable"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// An invocation is the handling of one request, socket event or alarm, including all its continuations. It
// holds the state that outlives a single event, such as the waiting caller and the sequence number or
// idempotency key. It also records the effects so far, which decide whether a failure counts as a rejection.
//
// The first event of an invocation runs the handler; its continuations have the kind events.Task.
// The fields from caller on are guarded by activation.mu.
type invocation struct {
	trigger    events.Kind      // the kind of the first event
	fromObject bool             // it is a request from an object
	key        *idempotency.Key // nil unless it is a request with an idempotency key

	attempt *durable.Attempt // nil unless it is a durable call or a named alarm

	// chain is when the call chain of a request began, in Unix nanoseconds; see event.chainOfCallLocked. For a
	// client's request, that is its arrival.
	chain int64
	stub  callorder.StubID // zero unless the request is ordered with other calls

	identity actor.Identity // of the request's caller, or of the socket; set before the handler starts

	trace atomic.Pointer[invocationTrace] // nil unless the handler has started and belongs to a trace

	caller  waitingCaller
	source  socketEventSource
	request *writebuffer.IdempotentRequest // nil until the handler of a request with a key starts

	firstBatch uint64 // the first sealed batch that may hold its writes; 0 if there is none
	escaped    bool   // an effect may be visible outside the object, so the invocation cannot be rejected
	applied    bool   // it has written or made an outgoing call, so it must not run again
	wrote      bool   // it has written to the open batch, and not only made a call
	completed  bool   // the handler has returned, although continuations may remain
}

// newEvent returns the first event of a new invocation. fail, which may be nil, is called if the
// invocation produces no result.
func newEvent(kind events.Kind, fail func(error)) *event {
	return &event{kind: kind, invocation: &invocation{trigger: kind, caller: waitingCaller{fail: fail}, completed: kind == events.Task}}
}

func (inv *invocation) continuation(act *activation) *event {
	return &event{kind: events.Task, invocation: inv, act: act}
}

// systemEvent returns an event for work that the runtime itself starts, outside any handler.
func (act *activation) systemEvent() *event {
	ev := newEvent(events.Task, nil)
	ev.act = act
	return ev
}

// outcome returns the error to report when the invocation is interrupted by cause. It is a
// rejection only if the invocation certainly had no effect.
func (inv *invocation) outcome(cause error, lost commitFailure) error {
	switch {
	case inv.escaped:
		return actor.ErrOutcomeUnknown
	case inv.firstBatch == 0 && isRejection(cause):
		return cause
	case inv.firstBatch == 0:
		return actor.ErrRejected
	case lost.batch != 0 && inv.firstBatch >= lost.batch:
		return lost.cause // no batch after a lost one is applied
	default:
		return actor.ErrOutcomeUnknown
	}
}

// addBatch notes that the batch, which is being sealed, may hold writes of the invocation.
func (inv *invocation) addBatch(batch uint64) {
	inv.request.Record()
	if inv.firstBatch == 0 {
		inv.firstBatch = batch
	}
}

type waitingCaller struct {
	fail     func(err error) // reports that there will be no result; may be nil
	skip     func() bool     // reports whether the caller has left; may be nil. Called without the lock
	notified bool            // fail was called, or is about to be
}

// take returns the fail callback on the first call, and nil on later calls.
func (c *waitingCaller) take() (fail func(err error)) {
	if c.notified {
		return nil
	}
	c.notified = true
	return c.fail
}

// socketEventSource identifies the socket that caused a message or close event. It is zero for
// other invocations.
type socketEventSource struct {
	conn   actor.SocketID // zero if the event is not ordered with the socket's other events
	number uint64         // the sequence number of a message within its connection
	// socket is set when the handler starts. For a socket lost before this activation, it is set earlier.
	socket *Socket
	acked  bool // the acknowledgement is queued, or none is to be sent
}

// closes returns the ID of the closed connection. It applies only to close events.
func (s *socketEventSource) closes() actor.SocketID {
	if s.socket != nil {
		return s.socket.conn
	}
	return s.conn
}

// responsibleInvocations holds the invocations that are responsible for the running code's writes
// and failures. The two entries are usually equal; see attributionLocked. The zero value is empty.
type responsibleInvocations [2]*invocation

func (a responsibleInvocations) has(inv *invocation) bool { return a[0] == inv || a[1] == inv }

// running returns the invocation whose code the event is executing.
func (ev *event) running() *invocation {
	if ev.entered != nil {
		return ev.entered
	}
	return ev.invocation
}

// attributionLocked returns the invocations responsible for the code that runs now. Some code, such
// as a queue consumer, keeps running after its handler has completed. The invocation that wakes
// such code shares the responsibility.
func (ev *event) attributionLocked() responsibleInvocations {
	inv := ev.running()
	if inv.completed {
		return responsibleInvocations{inv, ev.invocation}
	}
	return responsibleInvocations{inv, inv}
}

// attributeWritesLocked attributes all writes made since it was last called to the running invocations.
func (ev *event) attributeWritesLocked() {
	if ev.act.writes.TakeModified() {
		for _, inv := range ev.attributionLocked() {
			inv.wrote = true
			ev.addWriter(inv)
		}
	}
}

func (ev *event) addWriter(inv *invocation) {
	// For a durable call, a write also matters if it follows an outgoing call.
	if (!inv.applied || inv.attempt != nil) && !slices.Contains(ev.effects.writers, inv) {
		ev.effects.writers = append(ev.effects.writers, inv)
	}
}

// forgetWritersLocked is called when all writes have been undone that were made since the event had n
// writers. If the batch commits for another reason, it must not mark their messages as handled.
func (ev *event) forgetWritersLocked(n int) {
	ev.act.writes.TakeModified()
	if writers := ev.effects.writers; n < len(writers) {
		kept := slices.DeleteFunc(writers[n:], func(inv *invocation) bool { return !inv.applied && !inv.completed })
		ev.effects.writers = writers[:n+len(kept)]
	}
}

// beginSideEffectLocked must be called before an outgoing call is queued. It adds the message number
// or idempotency key to the current batch, so that the output gate holds the call until that is durable.
func (ev *event) beginSideEffectLocked() {
	ev.recordKeysLocked()
	ev.recordProgressLocked(record.ProgressStarted)
	for _, inv := range ev.attributionLocked() {
		ev.addWriter(inv)
		ev.act.markAppliedLocked(inv)
	}
}

// markAppliedLocked records in the current batch that the invocation has taken effect. Redeliveries
// of its socket event are then ignored. Only the first call has an effect.
func (act *activation) markAppliedLocked(inv *invocation) {
	if inv.applied {
		return
	}
	inv.applied = true
	switch socket, number := inv.source.socket, inv.source.number; {
	case inv.trigger == events.Deactivate:
		act.recordHandledLocked()
	case socket == nil:
	case inv.trigger == events.Close:
		socket.recordCloseLocked()
	case act.sockets.byConn[inv.source.conn] == socket && number > socket.recorded:
		socket.storeLocked(record.SocketChange{Op: record.SocketMessage, Socket: socket.id, Number: number})
	}
}

// An InvocationScope identifies an invocation and the critical section it was in. It is for classes that run
// continuations of several invocations in one event, as a JavaScript interpreter does. Scopes are
// comparable.
type InvocationScope struct {
	act     *activation
	inv     *invocation
	section *criticalSection
}

// Scope returns the scope of the running code. ctx must belong to the event that holds the gate.
func (s *State) Scope(ctx context.Context) InvocationScope {
	return InvocationScope{act: s.act, inv: eventOf(ctx).running(), section: sectionOf(ctx)}
}

// Identity returns the client of the scope's invocation.
func (s InvocationScope) Identity() actor.Identity { return s.inv.identity }

// Enter switches the current event to the scope's invocation. Later writes, calls, pending work and
// failures are attributed to that invocation. Enter does nothing unless ctx's event holds the gate.
func (s InvocationScope) Enter(ctx context.Context) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if ev, err := s.act.holderLocked(ctx); err == nil {
		ev.attributeWritesLocked()
		ev.entered = s.inv
	}
}

// Complete reports that the scope's handler has finished during the current event. Other code in
// that event may have written on the handler's behalf. If the event writes anything, its batch
// therefore also marks the scope's message as handled. If the handler has succeeded, the batch
// completes its durable call.
func (s InvocationScope) Complete(ctx context.Context, succeeded bool) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if ev, err := s.act.holderLocked(ctx); err == nil {
		ev.attributeWritesLocked()
		s.inv.wrote = true
		ev.addWriter(s.inv)
		if s.inv.completed = true; succeeded {
			s.inv.attempt.Record(record.ProgressDone)
		}
	}
}

// WithCallChain returns a context whose calls through holdfast.Object continue the call chain of the running
// event. It returns base unless the event of ctx holds the gate.
func (s *State) WithCallChain(base, ctx context.Context) context.Context {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	ev, err := s.act.holderLocked(ctx)
	if err != nil {
		return base
	}
	return callorder.WithChain(base, ev.chainOfCallLocked())
}

// Post queues f as a continuation in the scope, regardless of the mailbox limit. Any goroutine may
// call it. f does not run if the activation ends first.
func (s InvocationScope) Post(f func(ctx context.Context)) {
	p := PendingOperation{ev: s.inv.continuation(s.act)}
	s.act.mu.Lock()
	if !s.act.lifecycle.ended() {
		s.act.gate.park(p.ev, s.section.live(), s.act.host.runners.now())
	}
	s.act.mu.Unlock()
	p.Resume(f)
}

// isRejection reports whether err guarantees that the operation had no effect.
func isRejection(err error) bool {
	for _, rejection := range []error{actor.ErrRejected, actor.ErrNotOwner, actor.ErrOverloaded, actor.ErrStorageFull, actor.ErrClosing} {
		if errors.Is(err, rejection) {
			return true
		}
	}
	return false
}
