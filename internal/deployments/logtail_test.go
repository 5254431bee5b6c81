package deployments

import (
	"log/slog"
	"testing"
	"time"
)

func TestLogCapture(t *testing.T) {
	capture := new(logCapture)
	log := capture.wrap(slog.New(slog.DiscardHandler))
	say := func() {
		log.With("class", "a/Room", "object", "1").Info("one", "n", 1)
		log.With("script", "a").Info("two")
		log.With("class", "b/Room").Info("three")
		log.With("class", "Native").Info("four")
		log.Info("five")
	}
	say()
	if entries := capture.drain(); entries != nil {
		t.Errorf("without a subscription captured %v", entries)
	}
	capture.setSubscriptions(map[string]tailSubscription{"all": {Project: "a"}, "room": {Project: "a", Class: "Room"}, "other": {Project: "a", Object: "2"}})
	say()
	entries := capture.drain()
	if len(entries["all"]) != 2 || len(entries["room"]) != 1 || len(entries["other"]) != 0 || entries["room"][0].Text != "one  n=1" {
		t.Errorf("captured %v", entries)
	}
	for range 2 * maxCapturedEntries {
		say()
	}
	if n := len(capture.drain()["all"]); n != maxCapturedEntries {
		t.Errorf("captured %d entries, want %d", n, maxCapturedEntries)
	}
}

func TestTailBuffer(t *testing.T) {
	s := new(logTailObject)
	add := func(n int) {
		if _, err := s.Add(t.Context(), make([]LogEntry, n)); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct{ add, from, entries, next int }{
		{3, 0, 3, 3}, {0, 3, 0, 3}, {2, 3, 2, 5}, {0, 77, 5, 5}, {maxBufferedEntries, 5, 1000, 1005}, {5, 0, 1000, 1010},
	} {
		add(step.add)
		if got, err := s.Read(t.Context(), step.from); err != nil || len(got.Entries) != step.entries || got.Next != step.next {
			t.Errorf("from %d: %d entries, next %d, %v, want %d and %d", step.from, len(got.Entries), got.Next, err, step.entries, step.next)
		}
	}
	if l := (tailSubscription{Until: time.Now()}); l.matches("a", new(LogEntry)) {
		t.Error("a subscription without a project matches")
	}
}
