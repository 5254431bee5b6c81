package host

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// markAfter is how long a handler runs before it gets a crash mark. An earlier crash is not
	// attributed to the object.
	markAfter = 250 * time.Millisecond
	// reportAfter is how long a handler runs before its stack is logged.
	reportAfter = 5 * time.Second
)

// crashTracker maintains an object's quarantine state: its strikes, and a mark while a slow handler
// runs. Changes commit one at a time, in separate batches that no output waits for. It is guarded
// by activation.mu.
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
	saved    condition              // saving ended
	running  *event                 // the marked event
}

func (s *crashTracker) state() *crashState {
	if s.crashState == nil {
		s.crashState = new(crashState)
	}
	return s.crashState
}

// load sets the stored and the desired record.
func (s *crashTracker) load(found, want record.QuarantineState) {
	s.loaded = true
	known := s.state()
	known.have = found
	known.want = want
}

// mark sets the crash mark for ev and reports whether it did. It does nothing before load, after
// yield, or if a mark is set.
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

// strike adds a strike and returns the new record, unless the record cannot be stored.
func (s *crashTracker) strike(class, name string, now time.Time) (p record.QuarantineState, counted bool) {
	if !s.loaded || s.state().fenced {
		return record.QuarantineState{}, false
	}
	s.want.Class, s.want.Name = class, name
	s.want = s.want.WithStrike(now)
	return s.want, true
}

func (s *crashTracker) clear() { s.state().want = record.QuarantineState{} }

// dirty reports whether save should be called.
func (s *crashTracker) dirty() bool {
	return s.crashState != nil && !s.saving && !s.fenced && s.want != s.have
}

// save returns the record to commit. saveDone must follow before the next save.
func (s *crashTracker) save() record.QuarantineState {
	s.saving = true
	s.proposed = s.want
	return s.want
}

// saveDone handles the outcome of a commit, and reports whether the next may start immediately.
// After a capacity error, the retry waits for the end of an event.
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
	s.saved.broadcast()
	return !noRoom
}

// stored returns a channel to wait on while a commit is in flight. Otherwise it returns an error
// unless the desired record is durable.
func (s *crashTracker) stored() (wait <-chan struct{}, err error) {
	switch {
	case s.crashState == nil:
		return nil, nil
	case s.saving:
		return s.saved.waitLocked(), nil
	case s.want == s.have:
		return nil, nil
	case isRejection(s.failure):
		return nil, s.failure
	}
	return nil, actor.ErrRejected // none of the waiting events has run
}
