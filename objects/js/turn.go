package js

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// patience is how long an event waits for its VM. Others of the VM compute meanwhile.
const patience = 10 * time.Second

// loadCPU is how long the top level of a script may execute.
const loadCPU = 5 * time.Second

// A turn that has executed for longTurn offers its processor to other threads every yieldEvery.
const (
	longTurn   = 50 * time.Millisecond
	yieldEvery = 500 * time.Microsecond
)

// Errors of turns, as callers see them.
var (
	// ErrCPU ends an event that has executed for as long as it may.
	ErrCPU = errors.New("Durable Object exceeded its CPU time limit and was reset.") //nolint:staticcheck,revive // the original's text
	// ErrMemory ends an event that wanted more memory than its VM may have.
	ErrMemory = errors.New("Durable Object's isolate exceeded its memory limit and was reset.") //nolint:staticcheck,revive // likewise
	// ErrBusy refuses an event whose VM had no time for it.
	ErrBusy = fmt.Errorf("%w: other objects of its VM compute", actor.ErrOverloaded)
)

// turn is one entry into JavaScript: one handler, or one promise that is settled, and all
// that follows from it without a wait. Only the goroutine that holds the VM knows it.
type turn struct {
	vm      *vm
	party   party           // nil while the script is evaluated
	scope   *scope          // of the running code; nil without a party
	account *account        // of the party
	ctx     context.Context // of the event that holds the gate
	began   time.Duration   // by the VM's clock of execution
	limit   time.Duration   // of the account's time
	yielded time.Duration   // when it last offered its processor, by the VM's clock
	ended   error           // why it was interrupted

	emitted   []func(error)  // see host.Emit
	unhandled []engine.Value // reasons of rejections that nobody has listened to

	failedWrites []failedWrite
	completed    []actor.Scope // invocations whose handlers have finished
}

// failedWrite is a storage write whose promise was rejected.
type failedWrite struct {
	reason engine.Value
	scope  *scope
}

// errLostWrite resets an object that would otherwise carry on as if a write had succeeded.
var errLostWrite = errors.New("a storage write failed and the error was not handled")

// checkWrites returns an error if the rejection of a write has gone unhandled.
func (t *turn) checkWrites() error {
	for _, w := range t.failedWrites {
		if slices.ContainsFunc(t.unhandled, w.reason.Is) {
			t.enter(w.scope)
			return fmt.Errorf("%w: %s", errLostWrite, thrown(w.reason).Error())
		}
	}
	return nil
}

// free releases what the turn holds in the VM.
func (t *turn) free() {
	for _, w := range t.failedWrites {
		w.reason.Free()
	}
	free(t.unhandled)
	t.vm.js.SetOwner(nil)
}

// interrupt is the engine's question whether to end what runs. A turn that shares its processor with others that compute also ends
// before the node would take its handler for stuck.
func (v *vm) interrupt() bool {
	t := v.turn
	switch {
	case t == nil:
		return false
	case t.account.cpu+v.js.CPU()-t.began >= t.limit, t.party != nil && v.busyFor() >= v.script.cpu()+grace/2:
		t.ended = ErrCPU
	case t.ctx.Err() != nil:
		t.ended = errEnded
	case t.party != nil:
		t.yield()
	}
	return t.ended != nil
}

// yield keeps a long turn from delaying other processes. Places leave a processor free only if the node has the machine to
// itself; where nodes share one, each thread that wakes would wait for the system to preempt a loop. See `make hogs`.
func (t *turn) yield() {
	now := t.vm.js.CPU()
	if now-t.began < longTurn || now-t.yielded < yieldEvery {
		return
	}
	yieldThread()
	t.yielded = t.vm.js.CPU()
	t.began += t.yielded - now // the time of others is not the script's
}

// do runs f, and the jobs that it leaves, as one turn. An error of f or of the engine that
// is no exception of the script's has ended the turn. After ErrBusy f has not run.
func (v *vm) do(ctx context.Context, p party, f func() error) error {
	if err := v.enter(ctx, p); err != nil {
		return err
	}
	worn := v.js.Condemned()
	defer v.leave(worn)
	t := &turn{vm: v, party: p, ctx: ctx, began: v.js.CPU(), limit: v.script.cpu()}
	if p == nil {
		t.account, t.limit = &account{event: "load"}, min(v.script.runtime.cfg.CPU, loadCPU)
	} else {
		t.account, t.scope = p.books(), p.scope(ctx)
	}
	v.turn = t
	var err error
	v.js.Turn(func() {
		v.js.SetOwner(t.owner())
		defer func() { t.scope = nil }() // discarding the jobs of a failed turn must not shift the blame
		err = f()
		if drained := t.drain(); drained != nil {
			err = drained
		}
	})
	t.account.cpu += v.js.CPU() - t.began
	switch {
	case t.ended != nil:
		return t.ended
	case errors.Is(err, engine.ErrMemory), worn == nil && errors.Is(v.js.Condemned(), engine.ErrMemory):
		return ErrMemory // also if the script has caught it: nobody knows what it left undone
	}
	return err
}

// patiently tries a turn until it gets its VM. It is for what no caller could send again.
func patiently(try func() error) error {
	for {
		if err := try(); !errors.Is(err, ErrBusy) {
			return err
		}
	}
}

// drain runs the jobs of the turn and reports its rejections, whose getters may leave more of both.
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

// unhandled keeps the reason of a rejection until the end of the turn: it may be the
// promise of a handler, which the runtime looks at itself.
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

func (t *turn) origin() Origin {
	if t.party == nil {
		return t.vm.script.origin()
	}
	return t.party.origin()
}

func (t *turn) log() *slog.Logger { return t.vm.script.runtime.log(t.origin(), t.account.event) }

// mayLog counts an entry of the log, and reports whether it is within the bound.
func (t *turn) mayLog() bool {
	if t.account.lines++; t.account.lines == maxLines+1 {
		t.log().Warn("the script has logged too much: the rest is dropped until its next event", "entries", maxLines)
	}
	return t.account.lines <= maxLines
}
