package host

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// newTestTable returns a table with a limit of 100 bytes. The table treats an activation as idle
// unless it is listed in *busy.
func newTestTable(busy *[]*activation) *activationTable {
	a := newActivationTable(func(actor.ID) uint32 { return 0 }, 100)
	a.evict = func(act *activation, _ time.Time) evictionResult {
		if slices.Contains(*busy, act) {
			return evictionResult{}
		}
		return evictionResult{done: true, sockets: act.name() == "with sockets", settled: true}
	}
	return a
}

// idOf returns the ID of the object with that number.
func idOf(object byte) actor.ID { return actor.ID{0: object, 15: object} }

func sizedClass(name string, bytes int64) *registry.Class {
	return &registry.Class{Name: name, Class: actor.Class{MemoryBytes: bytes, IdleTimeout: time.Minute}}
}

// mustBegin begins an activation of the object with that number.
func mustBegin(t *testing.T, a *activationTable, class *registry.Class, object byte) *activation {
	t.Helper()
	act, began, err := a.getOrStart(idOf(object), class, newBare(class, object))
	if err != nil || !began {
		t.Fatalf("object %d: began %v, %v, want a new activation", object, began, err)
	}
	return act
}

func newBare(class *registry.Class, object byte) func(*activation) *activation {
	return func(*activation) *activation {
		act := &activation{class: class, target: record.Target{ID: idOf(object)}}
		act.lru.act = act
		return act
	}
}

func TestOneLiveActivationPerObject(t *testing.T) {
	class := sizedClass("A", 60)
	a := newTestTable(new([]*activation))
	first := mustBegin(t, a, class, 1)
	if again, began, err := a.getOrStart(idOf(1), class, nil); again != first || began || err != nil {
		t.Errorf("while the first runs: another one is %v, began %v, %v, want the first", again != first, began, err)
	}
	first.lifecycle.state, first.gate.stuck = activationEnded, newEvent(events.Request, nil)
	if _, _, err := a.getOrStart(idOf(1), class, nil); !errors.Is(err, actor.ErrStuck) {
		t.Errorf("while a handler of the first does not return: %v, want ErrStuck", err)
	}
	first.gate.stuck = nil
	next := mustBegin(t, a, class, 1)
	a.remove(first)
	if a.get(idOf(1)) != next || a.usedBytes != 60 {
		t.Errorf("after the end of the first the next is there: %v, and %d bytes are taken, want true and 60", a.get(idOf(1)) == next, a.usedBytes)
	}
	a.remove(next)
	if active, _ := a.count(); active != 0 || a.usedBytes != 0 {
		t.Errorf("in the end %d activations take %d bytes, want none", active, a.usedBytes)
	}
	if all := a.close(); len(all) != 0 {
		t.Errorf("close returns %d activations, want none", len(all))
	}
	if _, _, err := a.getOrStart(idOf(1), class, nil); !errors.Is(err, actor.ErrClosing) {
		t.Errorf("after close: %v, want ErrClosing", err)
	}
}

func TestFullTableEvictsIdleActivations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var busy []*activation
		small, large := sizedClass("small", 20), sizedClass("large", 60)
		huge := sizedClass("huge", 1000)
		a := newTestTable(&busy)
		mustBegin(t, a, huge, 0) // an empty table always has room
		var all []*activation
		for object := range byte(5) {
			time.Sleep(time.Second)
			all = append(all, mustBegin(t, a, small, object+1))
		}
		busy = []*activation{all[0]}
		a.touch(all[1], eventOverhead, time.Now().Add(time.Second))
		all[2].learnName("with sockets")
		mustBegin(t, a, large, 9)
		for i, want := range []bool{true, true, false, false, false} {
			if got := a.get(idOf(byte(i)+1)) != nil; got != want {
				t.Errorf("object %d is in memory: %v, want %v: those used longest ago leave, unless they are busy", i+1, got, want)
			}
		}
		if _, hibernated := a.count(); hibernated != 1 {
			t.Errorf("%d objects hibernate, want the one with sockets", hibernated)
		}
		busy = a.all()
		_, _, err := a.getOrStart(idOf(10), large, nil)
		if !errors.Is(err, actor.ErrOverloaded) || !strings.Contains(err.Error(), "--max-objects") {
			t.Errorf("with nothing but busy ones: %v, want an ErrOverloaded that names the flag", err)
		}
	})
}

func TestSweepEvictsIdleActivations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var busy []*activation
		class := sizedClass("A", 1)
		a := newTestTable(&busy)
		closing, over := make(chan struct{}), make(chan struct{})
		go func() { a.sweep(closing); close(over) }()
		mustBegin(t, a, class, 1)
		time.Sleep(30 * time.Second)
		mustBegin(t, a, class, 2)
		time.Sleep(31 * time.Second)
		if a.get(idOf(1)) != nil || a.get(idOf(2)) == nil {
			t.Error("after a minute the idle object is there, or the one used since is not")
		}
		close(closing)
		<-over
	})
}
