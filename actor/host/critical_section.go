package host

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// A criticalSection is opened by State.Block. While it is open, only its own events may take the
// input gate. If sections are nested, only the innermost may run. It is guarded by activation.mu.
type criticalSection struct {
	outer    *criticalSection // nil at the top level
	inner    int              // number of open child sections
	ended    bool
	by       *event                 // the event that opened it
	culprits responsibleInvocations // blamed if it fails
	limit    *time.Timer            // ends the activation if the section lasts too long
}

// live returns s or its nearest open ancestor, or nil if all have ended.
func (s *criticalSection) live() *criticalSection {
	for s != nil && s.ended {
		s = s.outer
	}
	return s
}

func (s *criticalSection) depth() (depth int) {
	for ; s != nil; s = s.outer {
		s.outer = s.outer.live()
		depth++
	}
	return depth
}

// criticalSectionRoot is the root of an activation's tree of critical sections. It holds the events
// that must wait until a section ends.
type criticalSectionRoot struct {
	inner  int // number of open top-level sections
	held   queue[*event]
	stage  drainStage   // which events are held back because the activation is about to end
	hook   *hookRun     // nil until the hook is about to run
	object http.Handler // the constructed object, until the constructor's sections end

	// See mailbox.holdNew.
	heldSince time.Duration
	callsPass bool

	suspended *SuspendedTransaction // non-nil while a transaction waits for an event of its section
}

func (s *criticalSectionRoot) allows(ev *event) bool {
	if s == nil {
		return true
	}
	switch of := ev.progress.section.live(); {
	case of != nil:
		return of.inner == 0
	default:
		return s.inner == 0 && (s.stage.allows(ev) || s.stage <= drainNew && s.callsPass && ev.fromObject)
	}
}

// drainStage is how far a planned deactivation has progressed. Each stage holds back more events.
type drainStage uint8

const (
	drainNone    drainStage = iota
	drainBarrier            // events that have not started, except follow-up calls; openBarrier reverses it
	drainNew                // the same events, until the activation ends
	drainLoops              // also follow-up calls, and the next tick of each loop
	drainAll                // everything but the hook
)

func (d drainStage) allows(ev *event) bool {
	switch p := &ev.progress; {
	case d == drainNone, ev.trigger == events.Deactivate && (ev.isFirst() || !ev.completed):
		return true
	case d <= drainNew && ev.followUp: // a running handler may be waiting for it
		return true
	case d == drainAll, p.began == 0:
		return false
	default:
		return d <= drainNew || !p.parked || p.timer.role != loopTimer
	}
}

func (m *mailbox) beginSection(by *event, outer *criticalSection) *criticalSection {
	s := &criticalSection{outer: outer.live(), by: by}
	if m.sections == nil {
		m.sections = new(criticalSectionRoot)
	}
	if s.outer != nil {
		s.outer.inner++
	} else {
		m.sections.inner++
	}
	m.requeue()
	return s
}

// endSection ends a critical section and moves its children to its parent. If this was the last
// section that the constructor left open, endSection returns the object, which can now start.
func (m *mailbox) endSection(s *criticalSection) (started http.Handler) {
	s.ended = true
	s.limit.Stop()
	if outer := s.outer.live(); outer != nil {
		outer.inner += s.inner - 1
	} else if m.sections.inner += s.inner - 1; m.sections.inner == 0 {
		started, m.sections.object = m.sections.object, nil
	}
	m.requeue()
	return started
}

func (m *mailbox) suspendedTransaction() *SuspendedTransaction {
	if m.sections == nil {
		return nil
	}
	return m.sections.suspended
}

func (m *mailbox) hookRun() *hookRun {
	if m.sections == nil {
		return nil
	}
	return m.sections.hook
}

func (m *mailbox) stage() drainStage {
	if m.sections == nil {
		return drainNone
	}
	return m.sections.stage
}

// drain advances to the given stage. Beyond drainBarrier, the activation must end.
func (m *mailbox) drain(stage drainStage) {
	if m.sections == nil {
		m.sections = new(criticalSectionRoot)
	}
	m.sections.stage = max(m.sections.stage, stage)
	m.requeue()
}

// holdNew advances to drainBarrier or drainNew. Calls from objects pass until inputGate.holdCalls stops
// them, because a running handler may be waiting for one, as in a call cycle.
func (m *mailbox) holdNew(stage drainStage, now time.Duration) {
	if m.stage() == drainNone {
		m.sections = cmp.Or(m.sections, new(criticalSectionRoot))
		m.sections.heldSince, m.sections.callsPass = now, true
	}
	m.drain(stage)
}

// openBarrier releases the events that drainBarrier has held back. It does nothing in any other stage.
func (m *mailbox) openBarrier() {
	if m.stage() == drainBarrier {
		m.sections.stage = drainNone
		m.requeue()
	}
}

// requeue reevaluates which events are held back, preserving their order.
func (m *mailbox) requeue() {
	all := append(m.sections.held.takeAll(), m.waiting.takeAll()...)
	if m.sections.inner == 0 && m.sections.stage == drainNone {
		m.sections = nil
	}
	for _, ev := range all {
		m.wait(ev)
	}
}

type criticalSectionKey struct{}

func sectionOf(ctx context.Context) *criticalSection {
	s, _ := ctx.Value(criticalSectionKey{}).(*criticalSection)
	return s
}

// withSection lets a continuation inherit the critical section s, which may be nil.
func withSection(ctx context.Context, s *criticalSection) context.Context {
	if s == nil {
		return ctx
	}
	return context.WithValue(ctx, criticalSectionKey{}, s)
}

// Block implements actor.State.
func (s *State) Block(ctx context.Context) (inside context.Context, end func(error), err error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		return nil, nil, err
	}
	outer := sectionOf(ctx).live()
	if outer.depth() >= actor.MaxBlocks {
		return nil, nil, actor.ErrTooManyBlocks
	}
	started := act.gate.mailbox.beginSection(ev, outer)
	started.culprits = ev.attributionLocked()
	started.limit = time.AfterFunc(blockTimeout, func() {
		act.endSection(started, fmt.Errorf("a critical section took too long: %w", actor.ErrHandlerTimeout))
	})
	return context.WithValue(ctx, criticalSectionKey{}, started), func(err error) { act.endSection(started, err) }, nil
}

// endSection ends a critical section. If failure is not nil, it resets the object instead. It does
// nothing if the section has already ended.
func (act *activation) endSection(s *criticalSection, failure error) {
	act.mu.Lock()
	if s.ended || act.lifecycle.ended {
		act.mu.Unlock()
		return
	}
	if failure != nil {
		act.mu.Unlock()
		s.by.countFailure()
		act.reset(failure, s.culprits)
		return
	}
	if started := act.gate.mailbox.endSection(s); started != nil {
		act.startedLocked(started)
	}
	act.grantUntrackedAndUnlock()
}

// startedLocked installs the constructed object once the constructor's critical sections have
// ended.
func (act *activation) startedLocked(object http.Handler) {
	switch open := act.gate.mailbox.sections; {
	case act.lifecycle.ended:
		act.scheduleDeactivateLocked(object, actor.ErrEnded)
	case open != nil && open.inner > 0:
		open.object = object
	default:
		act.object = object
		act.registerHookLocked()
		act.host.shards.restarts.remove(act.target.ID)
		act.host.events.Activated(act.class.name)
	}
}
