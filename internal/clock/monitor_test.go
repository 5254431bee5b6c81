package clock

import (
	"strings"
	"testing"
	"time"
)

const month = 30 * 24 * time.Hour

// machine has a true time, and a wall clock that is off by offset.
type machine struct {
	*Monitor

	t               *testing.T
	elapsed, offset time.Duration
}

func newMachine(t *testing.T, offset time.Duration) *machine {
	t.Helper()
	m := &machine{t: t, elapsed: time.Hour, offset: offset}
	m.Monitor = NewMonitor(func() time.Time { return m.now().Add(m.offset) }, func() time.Duration { return m.elapsed })
	return m
}

func (m *machine) now() time.Time {
	return time.Date(2030, time.March, 1, 0, 0, 0, 0, time.UTC).Add(m.elapsed)
}

func (m *machine) hear(peer string, offset time.Duration) {
	m.Observe(peer, Report{Time: m.now().Add(offset), Settled: true})
}

// want checks the bounds relative to the true time, and the start of the problem.
func (m *machine) want(when string, earliest, latest time.Duration, problem string) {
	m.t.Helper()
	want := Reading{Earliest: m.now().Add(earliest), Latest: m.now().Add(latest), Trusted: problem == ""}
	if got := m.Read(); got != want || !strings.HasPrefix(m.Problem(), problem) || want.Trusted != (m.Problem() == "") {
		m.t.Errorf("%s: Read() = %v with the problem %q, want %v with %q", when, got, m.Problem(), want, problem)
	}
}

func TestStoredTime(t *testing.T) {
	m := newMachine(t, 0)
	m.Resume(m.now().Add(-maxDowntime))
	m.want("after a day of downtime", 0, 0, "")

	m = newMachine(t, -time.Minute)
	m.Resume(m.now())
	m.want("before the stored time", -time.Minute, 0, "the clock is 1m0s behind the time")
	if since := m.AheadSince(); !since.IsZero() {
		t.Errorf("AheadSince() of a clock that is behind = %v, want zero", since)
	}

	m = newMachine(t, month)
	m.Resume(m.now())
	since := m.AheadSince()
	m.elapsed += SettleTime - 1
	m.want("a month after the stored time", 0, month, "the clock is 720h0m0s ahead of the time")
	if s := m.State(); s.Outvoted || since.IsZero() || !s.AheadSince.Equal(since) || m.Report().Settled {
		t.Errorf("State() = %+v, want an unsettled clock that is ahead since %v", s, since)
	}
	m.elapsed++
	m.want("after the settle time", month, month, "")
}

func TestClockIsSet(t *testing.T) {
	m := newMachine(t, 0)
	for range 10 {
		m.offset += time.Second
		m.want("after a small correction", m.offset, m.offset, "")
	}
	m = newMachine(t, 0)
	m.offset = month
	m.want("after a step", 0, month, "the clock is 720h0m0s ahead")
	m.elapsed += SettleTime - 1
	m.offset = -time.Hour
	m.Read()
	m.elapsed += SettleTime - 1
	m.want("after a second step", -time.Hour, 0, "the clock is 1h0m0s behind")
	m.offset = 0
	m.want("after a step back to the old time", 0, 0, "")
	before := m.State().Changes
	m.hear("b", time.Hour)
	m.Read()
	m.hear("c", 0)
	if s := m.State(); !s.Trusted || s.Changes == before || len(m.Jumped()) != 1 {
		t.Errorf("after a brief doubt State() = %+v with %d signals, want more than %d changes and a signal", s, len(m.Jumped()), before)
	}
}

func TestPeers(t *testing.T) {
	m := newMachine(t, time.Hour)
	m.hear("b", 0)
	m.want("one against one", 0, time.Hour, "the clock is 1h0m0s ahead of that of other nodes")
	if m.State().Outvoted {
		t.Error("one peer outvotes a settled clock")
	}
	m.hear("c", 0)
	m.elapsed += SettleTime - 1
	m.want("two against one", 0, 0, "the clock is 1h0m0s ahead of that of other nodes")
	if !m.State().Outvoted {
		t.Error("two peers do not outvote a clock")
	}
	m.offset = 0
	m.want("after a correction that the peers confirm", 0, 0, "")
	m.hear("b", -month)
	m.want("with one wrong peer of two", 0, 0, "")
	m.Observe("b", Report{Time: m.now().Add(month)})
	m.Observe("c", Report{Time: m.now().Add(month)})
	m.want("with peers that have jumped", 0, 0, "")
}
