package socketbalance

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// model runs the policies of several nodes. route is the load balancer.
type model struct {
	sockets  map[string]int
	policies map[string]*policy
	route    func(from string) (to string)
	now      time.Time
	moves    int
}

func newModel(counts ...int) *model {
	m := &model{sockets: make(map[string]int), policies: make(map[string]*policy), now: time.Unix(0, 0)}
	for _, n := range counts {
		m.add(n)
	}
	random := rand.New(rand.NewPCG(1, 2))
	m.route = func(string) string { return fmt.Sprint(random.IntN(len(m.sockets))) }
	return m
}

func (m *model) add(sockets int) {
	name := fmt.Sprint(len(m.sockets))
	m.sockets[name], m.policies[name] = sockets, new(policy)
}

// run returns the number of moves during the given time.
func (m *model) run(d time.Duration) int {
	before := m.moves
	for end := m.now.Add(d); m.now.Before(end); m.now = m.now.Add(movePeriod) {
		for _, name := range slices.Sorted(maps.Keys(m.sockets)) {
			n, _ := m.policies[name].next(name, m.sockets, m.now)
			for range n {
				m.sockets[name]--
				m.sockets[m.route(name)]++
			}
			m.policies[name].moved += n
			m.moves += n
		}
	}
	return m.moves - before
}

func (m *model) peak() float64 {
	mean, _ := distribution(m.sockets)
	return float64(slices.Max(slices.Collect(maps.Values(m.sockets)))) / mean
}

func TestSocketsSpreadAndStay(t *testing.T) {
	for _, counts := range [][]int{
		{60, 60, 60, 0, 0, 0}, {30000, 30000, 30000, 0, 0, 0}, {300, 300, 300, 0}, {9000, 0, 0}, {900, 900, 900, 900, 0, 0},
	} {
		m := newModel(counts...)
		if n := m.run(startRounds * movePeriod); n > 0 {
			t.Errorf("%v: %d moves in the first minute, want none", counts, n)
		}
		if m.run(5 * time.Minute); m.peak() > startRatio {
			t.Errorf("%v became %v", counts, m.sockets)
		}
		if n := m.run(24 * time.Hour); n > 0 {
			t.Errorf("%v: %d more moves at %v, want none", counts, n, m.sockets)
		}
	}
}

func TestSmallImbalanceIsLeftAlone(t *testing.T) {
	if n := newModel(1240, 1000, 760).run(time.Hour); n > 0 {
		t.Errorf("%d moves, want none", n)
	}
}

func TestFutileMovesBecomeRare(t *testing.T) {
	for name, route := range map[string]func(string) string{
		"to the same node":  func(from string) string { return from },
		"between two nodes": func(from string) string { return map[string]string{"0": "1", "1": "0"}[from] },
	} {
		m := newModel(1000, 1000, 0, 0)
		m.route = route
		// Each attempt moves a tenth of the sockets. Five pauses add up to more than a day.
		if n := m.run(24 * time.Hour); n == 0 || n > 1100 {
			t.Errorf("%s: %d moves on the first day, want 1 to 1100", name, n)
		}
		if n := m.run(7 * 24 * time.Hour); n > 7*220 {
			t.Errorf("%s: %d moves in the next week, want one attempt per day", name, n)
		}
		m.route = newModel(0, 0, 0, 0, 0).route
		m.add(0)
		if m.run(10 * time.Minute); m.peak() > startRatio {
			t.Errorf("%s: with another node and a new load balancer, the sockets are %v", name, m.sockets)
		}
	}
}
