package host

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// markAfter is how long a handler may run before its object is marked. A handler
	// that ends the process sooner is not recognised.
	markAfter = 250 * time.Millisecond
	// reportAfter is how long it may run before its stack is logged.
	reportAfter = 5 * time.Second
)

// suspicion is what an activation knows of its object's record of poison, and wants to have
// in the Store: marks while a handler runs for long, and strikes. It is stored by one change at a
// time, in batches of their own that no output waits for. It is guarded by activation.mu.
type suspicion struct {
	*suspect // nil as long as there is nothing to know

	judged  bool // what earlier owners left behind is known
	yielded bool // no marks any more: the next owner shall find none
}

type suspect struct {
	want    record.QuarantineState // what the Store shall have
	have    record.QuarantineState // what it has
	asked   record.QuarantineState // what the batch under way writes
	saving  bool                   // a batch is under way
	failure error                  // of the last batch; a batch that is not applied ends the ownership, one without room does not
	over    bool                   // nothing can be saved any more
	saved   signal                 // saving ended
	running *event                 // the event that want is marked for
}

func (s *suspicion) know() *suspect {
	if s.suspect == nil {
		s.suspect = new(suspect)
	}
	return s.suspect
}

// judge takes over what the Store has, and what is to be there instead.
func (s *suspicion) judge(found, want record.QuarantineState) {
	s.judged = true
	known := s.know()
	known.have = found
	known.want = want
}

// mark marks the object for an event that has run for long, and reports whether that is
// news. What is judged only later has nothing to be compared with, so it is not marked.
func (s *suspicion) mark(ev *event, p record.QuarantineState) bool {
	if !s.judged || s.yielded || s.know().running != nil {
		return false
	}
	s.running = ev
	s.want.Class, s.want.Name = p.Class, p.Name
	s.want.Marked, s.want.Since = p.Marked, p.Since
	return true
}

// unmark ends the mark of an event that ended or waits outside.
func (s *suspicion) unmark(ev *event) {
	if s.suspect != nil && s.running == ev {
		s.running = nil
		s.want = s.want.Unmarked()
	}
}

// yield ends the mark of the handler that runs, and lets none be marked any more. A handler
// that is stuck keeps its mark.
func (s *suspicion) yield(stuck *event) {
	s.yielded = true
	if s.suspect != nil && s.running != nil && s.running != stuck {
		s.unmark(s.running)
	}
}

// strike counts a strike, and returns what the object has then. It is not counted as long as
// nothing can be stored.
func (s *suspicion) strike(class, name string, now time.Time) (p record.QuarantineState, counted bool) {
	if !s.judged || s.know().over {
		return record.QuarantineState{}, false
	}
	s.want.Class, s.want.Name = class, name
	s.want = s.want.WithStrike(now)
	return s.want, true
}

// clear forgets all.
func (s *suspicion) clear() { s.know().want = record.QuarantineState{} }

// dirty reports whether something can and has to be stored.
func (s *suspicion) dirty() bool {
	return s.suspect != nil && !s.saving && !s.over && s.want != s.have
}

// save returns what is to be stored now. It is called if that is due, and answered before the
// next time.
func (s *suspicion) save() record.QuarantineState {
	s.saving = true
	s.asked = s.want
	return s.want
}

// answered takes the answer of a batch, and reports whether the next may be tried at once.
// One that had no room is tried again at the next opportunity: the end of the event, or of another one.
func (s *suspicion) answered(err error) (again bool) {
	s.saving = false
	s.failure = err
	noRoom := errors.Is(err, actor.ErrOverloaded) || errors.Is(err, actor.ErrStorageFull)
	switch {
	case err == nil:
		s.have = s.asked
	case !noRoom:
		s.over = true
	}
	s.saved.broadcast()
	return !noRoom
}

// stored returns nil if the Store has all that it shall have, and otherwise why not. While a
// batch is under way it returns a channel that is closed at its end.
func (s *suspicion) stored() (wait <-chan struct{}, err error) {
	switch {
	case s.suspect == nil:
		return nil, nil
	case s.saving:
		return s.saved.waitLocked(), nil
	case s.want == s.have:
		return nil, nil
	case isRefusal(s.failure):
		return nil, s.failure
	}
	return nil, actor.ErrRejected // nothing of what waits for it ran
}
