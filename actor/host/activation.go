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

// activation is one life of an object in memory, under one ownership of its
// shard. Its life is a line:
//
//	starting ── constructor ──► running ──► ended ──► settled
//
// It ends softly (idle, panic, abort, time-out: what was sealed is still
// committed and released) or is lost (a batch was not applied, or the shard has
// another owner: nothing more leaves). It is settled when none of its batches is
// in flight; only then may the next activation of the object read state.
//
// Its parts guard what must hold of their own data and know neither host nor activation.
// What a part cannot do itself it returns, and the activation does it: run an event, commit a
// batch, send an output.
//
// A node has hundreds of thousands. With 8 bytes more than 1144 each would take 128 more,
// the next size of the allocator: BenchmarkIdleActivation shows it.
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
	act.log().Error("the object failed", "fault", fault.ID, "reason", reason, "detail", detail, "stack", stack)
	return fault
}

var errPostEnded = errors.New("actor: the activation has ended before the event was posted")

// post puts an event into the mailbox. It returns errPostEnded if the activation
// has ended, so that the caller looks for the next one. Calls, messages and tasks
// are bounded, but one that is alone passes: where there is no room it returns
// ErrMailboxFull and a channel that is closed when there may be room again.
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

// queueLocked lets an event that did not begin wait for the gate.
func (act *activation) queueLocked(ev *event) {
	ev.act = act
	if act.name == "" {
		act.name = ev.name
	}
	act.gate.queue(ev)
}

// grantLocked lets the first event that waits have the gate if that is free, unless the event is
// large and its turn has not come. If it is new it is returned and the caller runs it.
func (act *activation) grantLocked() (start *event) {
	next := act.gate.next()
	if next == nil || !act.host.bulk.mayBegin(next) || !act.gate.grant(act.host.runners.age(), next.limit()) {
		return nil
	}
	act.host.work.begun(next, 1)
	return next
}

// grantAndUnlock is grantLocked for a goroutine that runs no event, or has to wait: it
// releases mu, and a new event runs on a goroutine of its own.
func (act *activation) grantAndUnlock() {
	start := act.grantLocked()
	act.mu.Unlock()
	if start != nil {
		act.host.work.run(func() { act.host.runners.run(start) })
	}
}

// grantOutsideAndUnlock is grantAndUnlock for a goroutine for which the host does not wait. An event
// that does not run, because the host has stopped, learns it when the activation ends.
func (act *activation) grantOutsideAndUnlock() {
	start := act.grantLocked()
	act.mu.Unlock()
	if start != nil {
		_ = act.host.work.background(func() { act.host.runners.run(start) })
	}
}

// enterLocked returns the event that ctx names if it holds the gate. Every method of
// storage, sockets and stubs begins with it.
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

// leave opens the gate for an outside wait: the batch is sealed, and others run
// until event.comeBack. In BlockConcurrencyWhile the gate stays closed.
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

// overrun marks and reports a handler that has run for long, and ends the
// activation of one that held the gate for too long.
func (act *activation) overrun() {
	act.mu.Lock()
	ev, ran, due := act.gate.overrun(act.host.runners.age())
	if ev == nil { // nothing may be stored after the end: the next activation may have read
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
