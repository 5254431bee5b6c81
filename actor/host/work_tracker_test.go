package host

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

func TestWorkTrackerShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkTracker()
		if !w.close() || w.close() || !w.isClosing() {
			t.Error("only the first close begins the stop")
		}
		if err := w.trySpawn(func() { time.Sleep(time.Hour) }); err != nil {
			t.Errorf("a background call before the end: %v", err)
		}
		w.end()
		if err := w.trySpawn(nil); !errors.Is(err, actor.ErrClosing) {
			t.Errorf("a background call after the end: %v, want ErrClosing", err)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := w.wait(short); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("wait while a goroutine runs: %v, want DeadlineExceeded", err)
		}
		if err := w.wait(t.Context()); err != nil {
			t.Errorf("wait for all: %v", err)
		}
	})
}

func TestWorkTrackerDropsUnstartedEvents(t *testing.T) {
	w := newWorkTracker()
	var held int64
	var reported error
	ev := newEvent(events.Message, func(err error) { reported = err })
	ev.size, ev.charge = 7, func(n int64) { held += n }
	w.count(ev, 1)
	if held != 7 || w.pending.Load() != 1 {
		t.Errorf("a posted message counts as %d events with %d bytes, want 1 with 7", w.pending.Load(), held)
	}
	w.drop(ev, actor.ErrClosing)
	if held != 0 || w.pending.Load() != 0 || !errors.Is(reported, actor.ErrClosing) {
		t.Errorf("a dropped message counts as %d events with %d bytes, and its caller got %v", w.pending.Load(), held, reported)
	}
}
