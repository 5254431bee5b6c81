package host

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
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

// criticalSectionRoot is the root of an activation's tree of critical sections.
type criticalSectionRoot struct {
	inner     int                   // number of open top-level sections
	object    http.Handler          // the constructed object, until the constructor's sections end
	suspended *SuspendedTransaction // non-nil while a transaction waits for an event of its section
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
		started, m.sections = m.sections.object, nil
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

// MaxBlocks limits the nesting depth of [State.Block].
const MaxBlocks = 64

// ErrTooManyBlocks rejects a critical section nested deeper than MaxBlocks.
var ErrTooManyBlocks = fmt.Errorf("actor: critical sections nested more than %d deep", MaxBlocks)

// Block opens a critical section that may span several events. Until end is called, only code that uses the
// returned context may run. That includes the completions of operations registered with that context.
//
// Any goroutine may call end; only the first call counts. The object is reset if end receives an error or
// the section lasts longer than 30 s. If the constructor leaves a section open, the object starts once that
// section ends.
func (s *State) Block(ctx context.Context) (inside context.Context, end func(error), err error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		return nil, nil, err
	}
	outer := sectionOf(ctx).live()
	if outer.depth() >= MaxBlocks {
		return nil, nil, ErrTooManyBlocks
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
	if s.ended || act.lifecycle.ended() {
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
	case act.lifecycle.ended():
		act.scheduleDeactivateLocked(object, actor.ErrEnded)
	case open != nil:
		open.object = object
	default:
		act.object = object
		act.lifecycle.become(activationRunning)
		act.catchUpLocked()
		act.host.shards.restarts.remove(act.target.ID)
		act.host.events.Activated(act.class.Name)
	}
}
