package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// An activation is an in-memory instance of an object, valid for one ownership epoch:
//
//	starting ── constructor ──► running ──► ended ──► settled ──► removed
//
// An ended activation is settled once none of its batches is waiting to commit. Only then may the
// next activation read state.
//
// The components of an activation are state machines that do no I/O. They return the next action,
// such as an event to run or an output to send, and the activation performs it.
//
// A node holds hundreds of thousands of activations. Check BenchmarkIdleActivation before adding a
// field: the allocator's next size class costs 128 bytes more.
type activation struct {
	// Immutable.
	host      *Host
	target    record.Target
	class     *registry.Class
	ownership uint64
	state     State

	learnedName atomic.Pointer[string] // set at most once, and only if target has no name

	mu sync.Mutex // guards the following fields

	object    http.Handler // nil while starting
	lifecycle activationLifecycle
	gate      inputGate
	writes    writebuffer.Buffer
	outputs   outputGate
	sockets   socketTable
	crashes   crashTracker
	load      writeLoad

	// Guarded by activationTable.mu.
	lru lruEntry
}

func newActivation(h *Host, t record.Target, class *registry.Class, ownership uint64) *activation {
	act := &activation{
		host: h, target: t, class: class, ownership: ownership,
		lifecycle: newLifecycle(), writes: writebuffer.New(h.budget),
	}
	act.state.act = act
	act.lru.act = act
	act.gate.watchdog = watchdog{fire: act.onWatchdog}
	return act
}

// name returns the object's name, or "" if it has none or has so far been addressed only by its ID.
func (act *activation) name() string {
	if name := act.learnedName.Load(); name != nil {
		return *name
	}
	return act.target.Name
}

// address returns the target with the name that is now known.
func (act *activation) address() record.Target {
	return record.Target{Class: act.target.Class, ID: act.target.ID, Name: act.name()}
}

func (act *activation) learnName(name string) {
	if name != "" && act.name() == "" {
		learned := name // only this copy escapes to the heap
		act.learnedName.Store(&learned)
	}
}

func (act *activation) log() *slog.Logger {
	recorder := act.host.recentErrors.Handler(act.host.log.Handler(), act.target.ID)
	return slog.New(recorder).With(record.LogAttrs(act.class.Name, act.name(), act.target.ID.String())...)
}

// fault logs a failure of the object's code and returns the error for its caller.
func (act *activation) fault(reason, detail, stack string) error {
	return act.faultContext(context.Background(), reason, detail, stack)
}

// faultContext is like fault, but adds the trace ID of ctx to the log entry.
func (act *activation) faultContext(ctx context.Context, reason, detail, stack string) error {
	fault := actor.NewFaultError()
	act.log().ErrorContext(ctx, "object failed", "fault", fault.ID, "reason", reason, "detail", detail, "stack", stack)
	return fault
}

var errPostEnded = errors.New("actor: the activation has ended before the event was posted")

// post queues an event. If it returns errPostEnded, the caller must retry on the next activation.
// If it returns ErrMailboxFull, it also returns a channel that is closed when there may be room.
func (act *activation) post(ev *event) (full <-chan struct{}, err error) {
	act.mu.Lock()
	if act.lifecycle.ended() {
		act.mu.Unlock()
		return nil, errPostEnded
	}
	if countsAgainstMailbox(ev.kind) {
		if full = act.gate.mailbox.full(ev, act.class.Mailbox); full != nil {
			act.mu.Unlock()
			return full, actor.ErrMailboxFull
		}
	}
	act.queueLocked(ev)
	act.grantAtAndUnlock(ev.progress.posted)
	return nil, nil
}

// queueLocked queues a new event regardless of the mailbox limits.
func (act *activation) queueLocked(ev *event) {
	ev.act = act
	act.learnName(ev.name)
	act.gate.queue(ev, act.host.runners.now())
}

// grantLocked gives the input gate to the first queued event. It does nothing if the gate is held
// or the event is throttled. If it returns an event, the caller must run that event.
func (act *activation) grantLocked(now time.Duration) (start *event) {
	next := act.gate.next()
	if next == nil || !act.host.throttle.mayRun(next) || !act.gate.grant(now, next.limit()) {
		return nil
	}
	act.host.work.addRunning(next, 1)
	return next
}

func (act *activation) grantAndUnlock() { act.grantAtAndUnlock(act.host.runners.now()) }

// grantAtAndUnlock is for a caller that has just read the clock.
func (act *activation) grantAtAndUnlock(now time.Duration) {
	start := act.grantLocked(now)
	act.mu.Unlock()
	if start != nil {
		act.host.work.spawnRunner(act.host.runners, start)
	}
}

// grantUntrackedAndUnlock is like grantAndUnlock, but may be called from a goroutine that
// Host.Close does not wait for. If the host has stopped, the event fails when the activation ends.
// It must then stay queued, because Deactivate would wait forever for an event that holds the gate.
func (act *activation) grantUntrackedAndUnlock() {
	work := act.host.work
	if !work.tryTrack() {
		act.mu.Unlock()
		return
	}
	defer work.goroutines.Done()
	act.grantAndUnlock()
}

// holderLocked returns the event stored in ctx. It fails unless that event holds the input gate.
func (act *activation) holderLocked(ctx context.Context) (*event, error) {
	ev := eventOf(ctx)
	if ev == nil || ev.act != act {
		return nil, actor.ErrNotInHandler
	}
	if err := act.gate.checkHolder(ev); err != nil {
		return nil, err
	}
	return ev, nil
}

// yield seals the batch and opens the input gate until event.reacquire. The gate stays closed
// during BlockConcurrencyWhile. state is eventYielded or eventAwaiting.
func (act *activation) yield(ctx context.Context, state eventState) (*event, error) {
	ev, err := act.sealFor(ctx)
	if err != nil {
		return nil, err
	}
	act.mu.Lock()
	if act.lifecycle.ended() {
		act.mu.Unlock()
		return nil, actor.ErrEnded
	}
	ev.progress.section = sectionOf(ctx).live()
	ev.suspendLocked()
	ev.progress.stopRunning(act.host.runners.now())
	act.gate.yield(ev, state)
	act.grantAndUnlock()
	return ev, nil
}

// onWatchdog reacts to a slow handler. Depending on how long the handler has run, it stores a crash
// mark, logs the stack or times the handler out.
func (act *activation) onWatchdog() {
	act.mu.Lock()
	ev, ran, due := act.gate.checkWatchdog(act.host.runners.now())
	if ev == nil { // an ended activation must not write: its successor may have read state
		act.mu.Unlock()
		return
	}
	if due == watchdogExpire {
		act.mu.Unlock()
		ev.expire()
		return
	}
	if due != watchdogNone && act.crashes.mark(ev, record.QuarantineState{
		Class: act.target.Class, Name: act.name(), Marked: act.ownership,
		Since: act.host.runners.origin.Add(act.gate.watchdog.since).UnixMilli(),
	}) {
		if act.host.fault.Has(fault.VolatileMarks) {
			act.crashes.have = act.crashes.want
		}
		act.host.events.SlowHandler(act.class.Name)
	}
	commit := act.saveQuarantineStateLocked()
	act.mu.Unlock()
	commit()
	if due == watchdogReport {
		ev.report(ran, false)
	}
}

// activationState is the stage of an activation's life. It only advances.
type activationState uint8

const (
	activationStarting activationState = iota // the constructor or one of its critical sections has not ended
	activationRunning
	activationEnded   // no event starts, but batches may be in flight
	activationSettled // the next activation may read state
	activationRemoved // from the activation table
)

// activationLifecycle holds the state of an activation. The channels are immutable; the other fields
// are guarded by activation.mu.
type activationLifecycle struct {
	done    chan struct{} // closed when the activation ends
	settled chan struct{} // closed when it is settled

	state activationState
	holds int32 // unreleased calls to hold, such as one per batch in flight

	deactivate func()   // the scheduled Deactivate, or nil
	successors []*event // unstarted events for the next activation
}

func newLifecycle() activationLifecycle {
	return activationLifecycle{done: make(chan struct{}), settled: make(chan struct{})}
}

// become advances to the next state. An activation that fails to start skips activationRunning.
func (l *activationLifecycle) become(next activationState) {
	if next != l.state+1 && (l.state != activationStarting || next != activationEnded) {
		panic(fmt.Sprintf("actor: an activation in state %d cannot enter state %d", l.state, next))
	}
	switch l.state = next; next {
	case activationEnded:
		close(l.done)
	case activationSettled:
		close(l.settled)
	default:
	}
}

func (l *activationLifecycle) ended() bool { return l.state >= activationEnded }

// hold keeps the activation from settling until the matching release.
func (l *activationLifecycle) hold() { l.holds++ }

func (l *activationLifecycle) release() { l.holds-- }

// settle marks an ended activation as settled once every hold is released and no output is pending.
// It reports whether the activation is settled.
func (l *activationLifecycle) settle(quiet bool) bool {
	if !l.ended() || l.holds > 0 || !quiet {
		return false
	}
	if l.state == activationEnded {
		l.become(activationSettled)
	}
	return true
}

// remove returns true to its first caller only, which must then remove the settled activation from the table.
func (l *activationLifecycle) remove() bool {
	if l.state == activationRemoved {
		return false
	}
	l.become(activationRemoved)
	return true
}

func (l *activationLifecycle) takeSuccessors() []*event {
	successors := l.successors
	l.successors = nil
	return successors
}

// unwrapObject removes the wrapper that actor.ClassOf puts around an object, so that the caller can
// check the object for the optional handler interfaces.
func unwrapObject(object http.Handler) any {
	if wrapped, ok := object.(interface{ Unwrap() any }); ok {
		return wrapped.Unwrap()
	}
	return object
}
