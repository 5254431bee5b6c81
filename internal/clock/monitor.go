package clock

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// Tolerance is the difference up to which two clocks agree. Synchronized clocks are far closer, and
	// reading a peer's clock takes at most a second.
	Tolerance = 5 * time.Second
	// SettleTime is how long a clock that has jumped must run before it is believed without a peer. It
	// leaves time for NTP, or for an operator who has seen the alert, to set the clock again.
	SettleTime = 10 * time.Minute
	// maxDowntime is the longest time between two runs of a node that does not count as a jump.
	maxDowntime = 24 * time.Hour
)

// Reading is the current time as far as a node knows it. Its times have no monotonic clock reading.
type Reading struct {
	// Earliest and Latest bound the true time. Whatever expires or is promised uses Earliest.
	Earliest, Latest time.Time
	// Trusted reports that both bounds are the node's own clock.
	Trusted bool
}

// Report is what a node tells its peers about its clock.
type Report struct {
	Time    time.Time `json:"time"`
	Settled bool      `json:"settled"`
}

// State describes the node's clock.
type State struct {
	Trusted bool
	// Outvoted reports that the clock is wrong according to most of the settled clocks.
	Outvoted bool
	// AheadSince is the clock's reading at which it was found to be possibly ahead, or zero.
	AheadSince time.Time
	// Changes increases whenever the clock is set or Trusted or AheadSince changes, however briefly.
	Changes int
}

// Monitor judges one node's clock. It is safe for concurrent use.
//
// It represents each clock by its origin: the time that the clock showed when elapsed returned 0. An
// origin stays the same unless the clock is set.
type Monitor struct {
	// Immutable.
	wall    func() time.Time
	elapsed func() time.Duration
	jumped  chan struct{} // capacity 1

	mu       sync.Mutex // guards the following fields
	origin   time.Time
	before   time.Time     // the origin before the clock jumped; zero if the clock is settled
	jumpedAt time.Duration // by elapsed
	peers    map[string]peerClock
	state    State
}

// peerClock is the settled clock of another node.
type peerClock struct {
	origin time.Time
	seen   time.Duration // by elapsed
}

// NewMonitor returns a monitor that trusts the wall clock. elapsed is a monotonic clock that keeps
// running while the machine is suspended.
func NewMonitor(wall func() time.Time, elapsed func() time.Duration) *Monitor {
	m := &Monitor{wall: wall, elapsed: elapsed, jumped: make(chan struct{}, 1), peers: make(map[string]peerClock), state: State{Trusted: true}}
	m.origin = wall().UTC().Round(0).Add(-elapsed())
	return m
}

// Resume compares the clock with the last time that the node stored in an earlier run.
func (m *Monitor) Resume(stored time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, elapsed := m.observeLocked()
	if down := now.Sub(stored); down < -Tolerance || down > maxDowntime {
		m.before, m.jumpedAt = stored.UTC().Add(-elapsed), elapsed
	}
}

// Jumped returns a channel that receives when the monitor notices that the clock was set.
func (m *Monitor) Jumped() <-chan struct{} { return m.jumped }

// Observe records the report that has just arrived from a peer. It counts for SettleTime, so that a
// wrong clock is not trusted as soon as its node is cut off.
func (m *Monitor) Observe(peer string, r Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	elapsed := m.elapsed()
	maps.DeleteFunc(m.peers, func(name string, p peerClock) bool { return name == peer || elapsed-p.seen >= SettleTime })
	if r.Settled {
		m.peers[peer] = peerClock{origin: r.Time.UTC().Add(-elapsed), seen: elapsed}
	}
}

// Read returns the current time.
func (m *Monitor) Read() Reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, r := m.judgeLocked()
	return r
}

// State returns the current judgment.
func (m *Monitor) State() State {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.judgeLocked()
	return m.state
}

// Trusted reports whether the node may delete or expire anything by its clock.
func (m *Monitor) Trusted() bool { return m.State().Trusted }

// AheadSince returns State.AheadSince.
func (m *Monitor) AheadSince() time.Time { return m.State().AheadSince }

// Earliest returns Reading.Earliest.
func (m *Monitor) Earliest() time.Time { return m.Read().Earliest }

// Report returns the node's report to a peer.
func (m *Monitor) Report() Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, _ := m.judgeLocked()
	return Report{Time: now, Settled: m.before.IsZero()}
}

// Problem says why the clock is not trusted, or returns "".
func (m *Monitor) Problem() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, r := m.judgeLocked()
	if r.Trusted {
		return ""
	}
	difference := fmt.Sprint(now.Sub(r.Earliest).Round(time.Second), " ahead of")
	if now.Sub(r.Earliest) < r.Latest.Sub(now) {
		difference = fmt.Sprint(r.Latest.Sub(now).Round(time.Second), " behind")
	}
	if m.state.Outvoted || m.before.IsZero() {
		return "the clock is " + difference + " that of other nodes"
	}
	return fmt.Sprintf("the clock is %s the time that the node knew before; if it is right, it is trusted in %v",
		difference, (m.jumpedAt + SettleTime - m.elapsed()).Round(time.Second))
}

// observeLocked reads both clocks and notices a jump.
func (m *Monitor) observeLocked() (now time.Time, elapsed time.Duration) {
	now, elapsed = m.wall().UTC().Round(0), m.elapsed()
	origin := now.Add(-elapsed)
	if !agree(origin, m.origin) {
		if m.before.IsZero() {
			m.before = m.origin
		}
		m.jumpedAt, m.state.AheadSince = elapsed, time.Time{}
		m.state.Changes++
		select {
		case m.jumped <- struct{}{}:
		default:
		}
	}
	if m.origin = origin; agree(origin, m.before) || elapsed-m.jumpedAt >= SettleTime {
		m.before = time.Time{}
	}
	return now, elapsed
}

// judgeLocked updates the state, and returns the node's own clock and the bounds of the true time.
func (m *Monitor) judgeLocked() (now time.Time, r Reading) {
	now, elapsed := m.observeLocked()
	settled := make([]time.Time, 0, 8) // on the stack for most clusters, because every log entry reads the clock
	for _, p := range m.peers {
		if elapsed-p.seen < SettleTime {
			settled = append(settled, p.origin)
		}
	}
	switch {
	case m.before.IsZero():
		settled = append(settled, m.origin)
	case len(settled) == 0:
		settled = append(settled, m.origin, m.before)
	}
	slices.SortFunc(settled, time.Time.Compare)
	low, high := settled[(len(settled)-1)/2], settled[len(settled)/2] // the two medians of an even number
	s, last := &m.state, m.state
	s.Trusted = agree(m.origin, low) && agree(m.origin, high)
	s.Outvoted = low.Sub(m.origin) > Tolerance || m.origin.Sub(high) > Tolerance
	if m.origin.Sub(low) <= Tolerance {
		s.AheadSince = time.Time{}
	} else if s.AheadSince.IsZero() {
		s.AheadSince = now
	}
	if *s != last {
		s.Changes++
	}
	if s.Trusted {
		m.before = time.Time{}
		return now, Reading{Earliest: now, Latest: now, Trusted: true}
	}
	return now, Reading{Earliest: low.Add(elapsed), Latest: high.Add(elapsed)}
}

func agree(a, b time.Time) bool { return a.Sub(b).Abs() <= Tolerance }
