package host

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// section is a stretch of an object's life in which nothing has the gate but what belongs to
// it. It may span many events. Sections that begin in one are its inner ones: while one of these
// is open the outer one rests, like the object itself. It is guarded by activation.mu.
type section struct {
	outer    *section // nil: it began in none
	inner    int      // open ones that began in it
	over     bool
	by       *event      // that began it
	culprits attribution // blamed if it fails
	limit    *time.Timer // ends the activation
}

// live returns the innermost section that is open, of this one and those around it; nil: none.
func (s *section) live() *section {
	for s != nil && s.over {
		s = s.outer
	}
	return s
}

func (s *section) depth() (depth int) {
	for ; s != nil; s = s.outer {
		s.outer = s.outer.live()
		depth++
	}
	return depth
}

// sections are those of an activation that has any, with the events that have to wait for
// their ends.
type sections struct {
	inner  int // open ones that began in none
	held   queue[*event]
	drains bool         // new events wait, whatever is open
	made   http.Handler // the object, if its start is not over because of them
}

// lets reports whether an event may have the gate.
func (s *sections) lets(ev *event) bool {
	if s == nil {
		return true
	}
	switch of := ev.progress.section.live(); {
	case of != nil:
		return of.inner == 0
	default:
		return s.inner == 0 && !(s.drains && ev.progress.began.IsZero())
	}
}

// begin opens a section within another one, or in none.
func (m *mailbox) begin(by *event, outer *section) *section {
	s := &section{outer: outer.live(), by: by}
	if m.sections == nil {
		m.sections = new(sections)
	}
	if s.outer != nil {
		s.outer.inner++
	} else {
		m.sections.inner++
	}
	m.sort()
	return s
}

// end ends a section, and those that began in it: what began there belongs to the outer one
// from now on. It returns the object whose start is over with it.
func (m *mailbox) end(s *section) (started http.Handler) {
	s.over = true
	s.limit.Stop()
	if outer := s.outer.live(); outer != nil {
		outer.inner += s.inner - 1
	} else if m.sections.inner += s.inner - 1; m.sections.inner == 0 {
		started, m.sections.made = m.sections.made, nil
	}
	m.sort()
	return started
}

// drain lets no event begin any more.
func (m *mailbox) drain() {
	if m.sections == nil {
		m.sections = new(sections)
	}
	m.sections.drains = true
	m.sort()
}

// sort decides anew which events may have the gate, in the order in which they came.
func (m *mailbox) sort() {
	all := append(m.sections.held.takeAll(), m.waiting.takeAll()...)
	if m.sections.inner == 0 && !m.sections.drains {
		m.sections = nil
	}
	for _, ev := range all {
		m.wait(ev)
	}
}

type sectionKey struct{}

func sectionOf(ctx context.Context) *section {
	s, _ := ctx.Value(sectionKey{}).(*section)
	return s
}

// Block implements actor.State.
func (s *State) Block(ctx context.Context) (inside context.Context, end func(error), err error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		return nil, nil, err
	}
	outer := sectionOf(ctx).live()
	if outer.depth() >= actor.MaxBlocks {
		return nil, nil, actor.ErrTooManyBlocks
	}
	begun := act.gate.mailbox.begin(ev, outer)
	begun.culprits = ev.attributionLocked()
	begun.limit = time.AfterFunc(blockTimeout, func() {
		act.endSection(begun, fmt.Errorf("a section that blocks the object took too long: %w", actor.ErrHandlerTimeout))
	})
	return context.WithValue(ctx, sectionKey{}, begun), func(err error) { act.endSection(begun, err) }, nil
}

// endSection ends a section, once, or the activation if that has failed.
func (act *activation) endSection(s *section, failure error) {
	act.mu.Lock()
	if s.over || act.life.ended {
		act.mu.Unlock()
		return
	}
	if failure != nil {
		act.mu.Unlock()
		s.by.countFailure()
		act.reset(failure, s.culprits)
		return
	}
	if started := act.gate.mailbox.end(s); started != nil {
		act.startedLocked(started)
	}
	act.grantOutsideAndUnlock()
}

// startedLocked takes the object that the constructor has made. While a section is open that
// began there, its start is not over.
func (act *activation) startedLocked(object http.Handler) {
	switch open := act.gate.mailbox.sections; {
	case act.life.ended:
	case open != nil && open.inner > 0:
		open.made = object
	default:
		act.object = object
		act.host.events.Activated(act.class.name)
	}
}
