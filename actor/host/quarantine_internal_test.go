package host

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// store simulates a commit with the given outcome.
func (s *crashTracker) store(t *testing.T, outcome error) record.QuarantineState {
	t.Helper()
	if !s.dirty() {
		t.Fatal("there is nothing to store")
	}
	p := s.save()
	if wait, err := s.stored(); wait == nil || err != nil || s.dirty() {
		t.Errorf("stored = %v, %v while a batch is in flight, want a channel", wait, err)
	}
	s.saveDone(outcome)
	return p
}

func TestObjectIsMarkedWhileAHandlerRunsForLong(t *testing.T) {
	var s crashTracker
	long, other := newEvent(events.Request, nil), newEvent(events.Request, nil)
	mark := record.QuarantineState{Class: "C", Marked: 3, Since: 5}
	if s.mark(long, mark) || s.crashState != nil {
		t.Error("an object is marked before it is judged")
	}
	s.load(record.QuarantineState{}, record.QuarantineState{})
	if !s.mark(long, mark) || s.mark(other, mark) {
		t.Error("an object is not marked exactly once")
	}
	if p := s.store(t, nil); p.Marked != 3 || p.Since != 5 {
		t.Errorf("stored %+v, want the mark", p)
	}
	s.unmark(other)
	if s.dirty() {
		t.Error("the end of another event ends the mark")
	}
	s.unmark(long)
	if p := s.store(t, nil); p.Marked != 0 {
		t.Errorf("stored %+v after the end of the event, want no mark", p)
	}
	if wait, err := s.stored(); wait != nil || err != nil {
		t.Errorf("stored = %v, %v, want neither", wait, err)
	}
}

func TestHandoverRemovesMarks(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		var s crashTracker
		long := newEvent(events.Request, nil)
		s.load(record.QuarantineState{}, record.QuarantineState{})
		s.mark(long, record.QuarantineState{Marked: 3})
		s.store(t, nil)
		var keeps *event
		if stuck {
			keeps = long
		}
		if s.yield(keeps); s.dirty() == stuck {
			t.Errorf("a handler that is stuck (%v) keeps its mark: %v", stuck, !s.dirty())
		}
		if s.mark(newEvent(events.Request, nil), record.QuarantineState{Marked: 3}) {
			t.Error("another handler is marked")
		}
	}
}

func TestStrikeIsStoredAgainWhenThereWasNoRoom(t *testing.T) {
	var s crashTracker
	if _, counted := s.strike("C", "n", time.Now()); counted {
		t.Error("a strike is counted before the object is judged")
	}
	s.load(record.QuarantineState{}, record.QuarantineState{})
	if p, counted := s.strike("C", "n", time.Now()); !counted || p.Strikes != 1 {
		t.Errorf("strike = %+v, %v, want the first", p, counted)
	}
	s.store(t, actor.ErrOverloaded)
	if _, err := s.stored(); !errors.Is(err, actor.ErrOverloaded) {
		t.Errorf("stored = %v, want why not", err)
	}
	s.store(t, actor.ErrNotOwner)
	if s.dirty() {
		t.Error("something is stored after the end of the ownership")
	}
	if _, counted := s.strike("C", "n", time.Now()); counted {
		t.Error("a strike is counted that cannot be stored")
	}
}
