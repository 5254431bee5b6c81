package raftlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
)

// The detector measures the age of the oldest unfinished write, even if writes finish out of order.
func TestStallDetector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w stallDetector
		check := func(what string, want bool) {
			t.Helper()
			if got := w.stalled(500 * time.Millisecond); got != want {
				t.Errorf("%s: stalled = %v, want %v", what, got, want)
			}
		}
		check("nothing", false)
		first := w.begin()
		time.Sleep(400 * time.Millisecond)
		second := w.begin()
		check("a young one", false)
		time.Sleep(200 * time.Millisecond)
		check("an old one", true)
		w.end(first)
		check("the old one is over", false)
		third := w.begin()
		w.end(third)
		time.Sleep(400 * time.Millisecond)
		check("the second is old, a later one is over", true)
		w.end(second)
		check("all are over", false)
		time.Sleep(time.Hour)
		check("an hour later", false)
	})
}

func TestOverloadExtendsStallLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &DB{load: new(overload.Monitor)}
		db.load.Probe(func(func()) {}) // a run queue that does not move
		defer db.SimulateStall()()
		time.Sleep(StallLimit + overload.MaxGrace)
		if db.Stalled() {
			t.Error("Stalled() = true while overload explains the delay")
		}
		time.Sleep(time.Nanosecond)
		if !db.Stalled() {
			t.Error("Stalled() = false after the grace period")
		}
	})
}
