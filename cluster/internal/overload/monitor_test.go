package overload

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		want := func(when string, grace time.Duration) {
			t.Helper()
			if got := m.Grace(); got != grace {
				t.Errorf("Grace() %s = %v, want %v", when, got, grace)
			}
		}
		var probe func()
		hold := func(f func()) { probe = f }
		want("before the first probe", 0)

		m.Probe(hold)
		time.Sleep(100 * time.Millisecond)
		m.Probe(func(func()) { t.Error("a second probe started during the first") })
		want("during a probe", 400*time.Millisecond)
		probe()

		time.Sleep(peakLifetime - time.Nanosecond)
		m.Probe(hold)
		probe()
		want("after a fast probe", 400*time.Millisecond)
		time.Sleep(time.Nanosecond)
		want("after the peak has expired", 0)

		m.Probe(hold)
		time.Sleep(time.Hour)
		want("during an endless probe", MaxGrace)
	})
}
