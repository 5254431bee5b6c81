package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/cond"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// markAfter is how long a handler runs before a crash mark is stored for its object. If the
	// node crashes sooner, the crash is not attributed to the object.
	markAfter = 250 * time.Millisecond
	// reportAfter is how long a handler runs before its stack is logged.
	reportAfter = 5 * time.Second
)

// crashTracker maintains an object's quarantine state: the strike count, and the crash mark that is
// stored while a slow handler runs. Changes commit one at a time, in separate batches that no
// output waits for. It is guarded by activation.mu.
type crashTracker struct {
	*crashState // allocated on first use

	loaded  bool // the stored record has been read
	yielded bool // a handover has begun; set no more marks
}

type crashState struct {
	want     record.QuarantineState // desired
	have     record.QuarantineState // committed
	proposed record.QuarantineState // in flight
	saving   bool                   // a batch is in flight
	failure  error                  // outcome of the last batch
	fenced   bool                   // a commit has failed permanently
	saved    cond.Var               // signalled when a commit ends
	running  *event                 // the marked event
}

func (s *crashTracker) state() *crashState {
	if s.crashState == nil {
		s.crashState = new(crashState)
	}
	return s.crashState
}

func (s *crashTracker) load(found, want record.QuarantineState) {
	s.loaded = true
	known := s.state()
	known.have = found
	known.want = want
}

// mark sets the crash mark for ev and reports whether it did. It does nothing if a mark is already
// set, if load has not been called, or if yield has been called.
func (s *crashTracker) mark(ev *event, p record.QuarantineState) bool {
	if !s.loaded || s.yielded || s.state().running != nil {
		return false
	}
	s.running = ev
	s.want.Class, s.want.Name = p.Class, p.Name
	s.want.Marked, s.want.Since = p.Marked, p.Since
	return true
}

// unmark removes the mark of an event that has ended or yielded.
func (s *crashTracker) unmark(ev *event) {
	if s.crashState != nil && s.running == ev {
		s.running = nil
		s.want = s.want.Unmarked()
	}
}

// yield prevents further marks and removes the current one, unless its handler is stuck.
func (s *crashTracker) yield(stuck *event) {
	s.yielded = true
	if s.crashState != nil && s.running != nil && s.running != stuck {
		s.unmark(s.running)
	}
}

// strike adds a strike and returns the new state. It does nothing if the state cannot be stored.
func (s *crashTracker) strike(class, name string, now time.Time) (p record.QuarantineState, counted bool) {
	if !s.loaded || s.state().fenced {
		return record.QuarantineState{}, false
	}
	s.want.Class, s.want.Name = class, name
	s.want = s.want.WithStrike(now)
	return s.want, true
}

func (s *crashTracker) clear() { s.state().want = record.QuarantineState{} }

func (s *crashTracker) dirty() bool {
	return s.crashState != nil && !s.saving && !s.fenced && s.want != s.have
}

// save returns the record to commit. The caller must call saveDone before calling save again.
func (s *crashTracker) save() record.QuarantineState {
	s.saving = true
	s.proposed = s.want
	return s.want
}

// saveDone handles the outcome of a commit, and reports whether the next may start immediately. If
// the commit was rejected for lack of capacity, it is retried when the next event ends.
func (s *crashTracker) saveDone(err error) (again bool) {
	s.saving = false
	s.failure = err
	noRoom := errors.Is(err, actor.ErrOverloaded) || errors.Is(err, actor.ErrStorageFull)
	switch {
	case err == nil:
		s.have = s.proposed
	case !noRoom:
		s.fenced = true
	}
	s.saved.Broadcast()
	return !noRoom
}

// stored checks whether the desired state is durable. While a commit is in flight, it returns a
// channel to wait on. Otherwise it returns an error if the state could not be stored.
func (s *crashTracker) stored() (wait <-chan struct{}, err error) {
	switch {
	case s.crashState == nil:
		return nil, nil
	case s.saving:
		return s.saved.Changed(), nil
	case s.want == s.have:
		return nil, nil
	case isRejection(s.failure):
		return nil, s.failure
	}
	return nil, actor.ErrRejected // none of the waiting events has run
}

func (act *activation) updateQuarantineState(change func(s *crashTracker)) {
	act.mu.Lock()
	change(&act.crashes)
	commit := act.saveQuarantineStateLocked()
	act.mu.Unlock()
	commit()
}

// yieldCrashMark submits the removal of the crash mark. If a change is in flight, the removal does
// not wait for it as usual, because the handover would then come first.
func (act *activation) yieldCrashMark() {
	act.mu.Lock()
	s := &act.crashes
	s.yield(act.gate.stuck)
	commit := act.saveQuarantineStateLocked()
	if s.crashState != nil && s.saving && s.want != s.proposed {
		act.lifecycle.hold()
		want := s.want
		commit = func() { act.commitUnbuffered(&record.Batch{Quarantine: &want}, func(error) {}) }
	}
	act.mu.Unlock()
	commit()
}

// saveQuarantineStateLocked returns a function that commits the quarantine state if it has changed.
// Call that function without the lock. The activation does not settle before the outcome is known.
func (act *activation) saveQuarantineStateLocked() (commit func()) {
	if !act.crashes.dirty() {
		return func() {}
	}
	act.lifecycle.hold()
	stored := act.crashes.save()
	return func() {
		act.commitUnbuffered(&record.Batch{Quarantine: &stored}, func(err error) {
			next := func() {}
			act.mu.Lock()
			if act.crashes.saveDone(err) {
				next = act.saveQuarantineStateLocked()
			}
			act.mu.Unlock()
			next()
		})
	}
}

// awaitQuarantineState waits until the quarantine state is durable or its commit has failed.
func (act *activation) awaitQuarantineState() error {
	for {
		act.mu.Lock()
		saving, err := act.crashes.stored()
		act.mu.Unlock()
		if saving == nil {
			return err
		}
		select {
		case <-saving:
		case <-act.lifecycle.done:
			return actor.ErrRejected // the cause has already been reported
		}
	}
}

// countFailure counts a panic or timeout toward a strike. Alarms and durable calls are exempt because
// they have their own backoff.
func (ev *event) countFailure() {
	act, now := ev.act, time.Now()
	strike := ev.trigger != events.Alarm && ev.attempt == nil && act.host.quarantines.RecordFailure(act.target.ID, now)
	if !strike && !act.host.fault.Has(fault.EarlyStrike) {
		return
	}
	act.updateQuarantineState(func(s *crashTracker) {
		p, counted := s.strike(act.target.Class, act.name(), now)
		if !counted {
			return
		}
		reportStrikeLocked(act, p, "repeated panics or timeouts", now.UnixMilli())
		if wait, rejected := p.Remaining(now); rejected {
			act.host.quarantines.Add(act.target.ID, now.Add(wait))
		}
	})
}

func reportStrikeLocked(act *activation, p record.QuarantineState, reason string, since int64) {
	wait, rejected := p.Remaining(time.Now())
	act.log().Warn("object received a quarantine strike", "reason", reason, "since", time.UnixMilli(since).UTC(),
		"strikes", p.Strikes, "quarantined", rejected, "quarantine", wait)
	act.host.events.Strike(act.class.Name, rejected)
}

// QuarantineError rejects a request to an object that fails repeatedly or is suspected of crashing
// its previous owners.
type QuarantineError struct {
	Wait time.Duration // remaining time in quarantine
}

// Error implements error.
func (e *QuarantineError) Error() string {
	return fmt.Sprintf("actor: the object is quarantined for another %v", e.Wait.Round(time.Second))
}

// Unwrap returns actor.ErrOverloaded, which makes the error a rejection.
func (e *QuarantineError) Unwrap() error { return actor.ErrOverloaded }

// Quarantined returns the quarantined and damaged objects of the owned shards.
func (h *Host) Quarantined() ([]record.QuarantinedObject, error) {
	all, err := h.quarantines.List(time.Now())
	for i := range all {
		all[i].Class = h.classes.NameOf(all[i].Class)
	}
	return all, err
}

// errCleared ends an activation that was started only to clear a quarantine.
var errCleared = errors.New("actor: the quarantine is cleared")

// ClearQuarantine durably resets an object's strikes, without running the code of a quarantined
// object. It returns ErrNotOwner if another node owns the object, and ErrStuck while a timed-out
// handler is still running.
//
// It also lets a damaged object run again, starting from the last write that could be applied.
func (h *Host) ClearQuarantine(ctx context.Context, target record.Target) error {
	if err := h.clearDamage(ctx, target.ID); err != nil {
		return err
	}
	for {
		h.quarantines.Forget(target.ID)
		outcome := make(chan error, 2) // the activation can fail while the body runs
		ev := newEvent(events.ClearQuarantine, func(err error) { outcome <- err })
		ev.name = target.Name
		ev.body = func(_ context.Context, ev *event) {
			ev.act.updateQuarantineState((*crashTracker).clear)
			outcome <- nil
		}
		if _, err := h.deliver(target, ev); err != nil {
			return err
		}
		var err error
		select {
		case err = <-outcome:
		case <-ctx.Done():
			return fmt.Errorf("actor: clear the quarantine of %s: %w", target.ID, context.Cause(ctx))
		}
		var quarantined *QuarantineError
		switch {
		case errors.Is(err, errCleared):
			return nil
		case errors.As(err, &quarantined): // raced with a starting activation; retry
		case err != nil:
			return err
		default:
			return ev.act.awaitQuarantineState()
		}
	}
}

func (h *Host) clearDamage(ctx context.Context, object actor.ID) error {
	if damaged, err := h.store.Damaged(object); err != nil || !damaged {
		return err
	}
	lock, err := h.Lock(ctx, object, false)
	if err != nil {
		return err
	}
	defer lock.Release()
	defer h.alarms.retry()
	return lock.Commit(ctx, &record.Batch{Admin: record.AdminRepair})
}
