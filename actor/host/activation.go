package host

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// An activation is an in-memory instance of an object, valid for one ownership epoch:
//
//	starting ── constructor ──► running ──► ended ──► settled
//
// It is settled once none of its batches is in flight. Only then may the next activation read
// state.
//
// Its components are state machines that do no I/O. They return the next action, such as an event
// to run or an output to send, and the activation performs it.
//
// A node holds hundreds of thousands of activations. Check BenchmarkIdleActivation before adding a
// field: the allocator's next size class costs 128 bytes more.
type activation struct {
	// Fixed after newActivation.
	host      *Host
	target    record.Target
	class     *hostClass
	ownership uint64
	state     State

	mu sync.Mutex // guards the following fields

	object    http.Handler // nil while starting
	name      string
	life      life
	gate      gate
	writes    writebuffer.Buffer
	outputs   outputGate
	sockets   socketTable
	suspicion suspicion

	// Guarded by activations.mu.
	lru lruEntry
}

func newActivation(h *Host, t record.Target, class *hostClass, ownership uint64) *activation {
	act := &activation{host: h, target: t, class: class, ownership: ownership, name: t.Name, life: newLife(), writes: writebuffer.New(h.ledger)}
	act.state.act = act
	act.lru.act = act
	act.gate.watch.look = act.overrun
	return act
}

func (act *activation) log() *slog.Logger {
	return act.host.log.With("class", act.class.name, "object", act.target.ID.String())
}

// fault logs a failure of the object's code and returns the error for its caller.
func (act *activation) fault(reason, detail, stack string) error {
	fault := actor.NewFaultError()
	act.log().Error("object failed", "fault", fault.ID, "reason", reason, "detail", detail, "stack", stack)
	return fault
}

var errPostEnded = errors.New("actor: the activation has ended before the event was posted")

// post queues an event. After errPostEnded the caller must look up the next activation. With
// ErrMailboxFull it returns a channel that is closed when there may be room.
func (act *activation) post(ev *event) (full <-chan struct{}, err error) {
	act.mu.Lock()
	if act.life.ended {
		act.mu.Unlock()
		return nil, errPostEnded
	}
	if bounded(ev.kind) {
		if full = act.gate.mailbox.full(ev.size, act.class.Mailbox); full != nil {
			act.mu.Unlock()
			return full, actor.ErrMailboxFull
		}
	}
	act.queueLocked(ev)
	act.grantAndUnlock()
	return nil, nil
}

// queueLocked queues a new event regardless of the mailbox limits.
func (act *activation) queueLocked(ev *event) {
	ev.act = act
	if act.name == "" {
		act.name = ev.name
	}
	act.gate.queue(ev)
}

// grantLocked gives a free input gate to the first queued event, unless that event is throttled. It
// returns the event if the caller has to run it.
func (act *activation) grantLocked() (start *event) {
	next := act.gate.next()
	if next == nil || !act.host.bulk.mayBegin(next) || !act.gate.grant(act.host.runners.age(), next.limit()) {
		return nil
	}
	act.host.work.begun(next, 1)
	return next
}

// grantAndUnlock calls grantLocked, releases mu, and runs the granted event on a new goroutine.
func (act *activation) grantAndUnlock() {
	start := act.grantLocked()
	act.mu.Unlock()
	if start != nil {
		act.host.work.run(func() { act.host.runners.run(start) })
	}
}

// grantUntrackedAndUnlock is grantAndUnlock for a goroutine that Host.Close does not wait for. If
// the host has stopped, the event fails when the activation ends.
func (act *activation) grantOutsideAndUnlock() {
	start := act.grantLocked()
	act.mu.Unlock()
	if start != nil {
		_ = act.host.work.background(func() { act.host.runners.run(start) })
	}
}

// holderLocked returns the event of ctx, or an error if it does not hold the input gate.
func (act *activation) enterLocked(ctx context.Context) (*event, error) {
	ev := eventOf(ctx)
	if ev == nil || ev.act != act {
		return nil, actor.ErrNotInHandler
	}
	if err := act.gate.enter(ev); err != nil {
		return nil, err
	}
	return ev, nil
}

// yield seals the batch and opens the input gate until event.reacquire. The gate stays closed
// during BlockConcurrencyWhile.
func (act *activation) leave(ctx context.Context) (*event, error) {
	ev, err := act.sealFor(ctx)
	if err != nil {
		return nil, err
	}
	act.mu.Lock()
	if act.life.ended {
		act.mu.Unlock()
		return nil, actor.ErrEnded
	}
	ev.progress.section = sectionOf(ctx).live()
	ev.restLocked()
	act.gate.leave(ev)
	act.grantAndUnlock()
	return ev, nil
}

// onWatchdog marks, logs or times out the running handler, depending on how long it has run.
func (act *activation) overrun() {
	act.mu.Lock()
	ev, ran, due := act.gate.overrun(act.host.runners.age())
	if ev == nil { // an ended activation must not write: its successor may have read state
		act.mu.Unlock()
		return
	}
	if due == lapseExpire {
		act.mu.Unlock()
		ev.expire()
		return
	}
	if due != lapseNone && act.suspicion.mark(ev, record.QuarantineState{
		Class: act.target.Class, Name: act.name, Marked: act.ownership,
		Since: act.host.runners.began.Add(act.gate.watch.since).UnixMilli(),
	}) {
		if act.host.fault.Has(fault.VolatileMarks) {
			act.suspicion.have = act.suspicion.want
		}
		act.host.events.SlowHandler(act.class.name)
	}
	commit := act.saveLocked()
	act.mu.Unlock()
	commit()
	if due == lapseReport {
		ev.report(ran, false)
	}
}
