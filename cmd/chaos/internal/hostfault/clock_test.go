package hostfault

import (
	"path/filepath"
	"testing"
	"time"
)

// Accumulated drift remains after the fault ends.
func TestClock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "conditions")
	var now time.Duration
	m := New(path, func() time.Duration { return now })
	for _, step := range []struct {
		conditions Conditions
		want       time.Duration // clock reading 10 s after the conditions are set
	}{
		{Conditions{}, 10 * time.Second},
		{Conditions{Drift: -0.5}, 15 * time.Second},
		{Conditions{}, 25 * time.Second},
		{Conditions{Ahead: time.Minute}, 95 * time.Second},
	} {
		if err := Write(path, step.conditions); err != nil {
			t.Fatal(err)
		}
		m.load()
		now += 10 * time.Second
		if got := m.Clock(); got != step.want {
			t.Errorf("after %+v Clock() = %v, want %v", step.conditions, got, step.want)
		}
	}
}
