package group

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// Failover limits in virtual time, where syncs and messages are almost instantaneous.
const (
	// electionAfterKill limits the time from an owner's crash until its successor proves ownership.
	// It allows one heartbeat timeout, plus 10% to retry a pre-vote that was sent too early.
	electionAfterKill = raftlib.DefaultHeartbeatTimeout * 11 / 10
	// electionAfterFaults limits the time to elect an owner once a quorum is connected again.
	// DESIGN.md derives the limit.
	electionAfterFaults = 3 * raftlib.DefaultHeartbeatTimeout
)

// proven reports whether a running replica, other than the given one, can prove ownership.
func (q *testShard) proven(except int) bool {
	for i, n := range q.nodes {
		if i == except || !n.running.Load() {
			continue
		}
		epoch, err := n.group.Load().Ownership()
		if err != nil {
			continue
		}
		proof := make(chan error, 1)
		n.group.Load().Prove(epoch, func(err error) { proof <- err })
		waitTimeout := time.NewTimer(5 * time.Millisecond)
		select {
		case err := <-proof:
			if err == nil {
				return true
			}
		case <-waitTimeout.C:
		}
		waitTimeout.Stop()
	}
	return false
}

// ownerless waits until a replica can prove ownership, and returns how long that took.
func (q *testShard) ownerless(except int) time.Duration {
	q.t.Helper()
	began := time.Now()
	for !q.proven(except) {
		if time.Since(began) > time.Minute {
			q.t.Fatal("no owner after a minute")
		}
		time.Sleep(time.Millisecond)
	}
	return time.Since(began)
}

// After the owner is killed or isolated, the other replicas elect a new one as soon as they may
// vote.
func TestElectionAfterKill(t *testing.T) {
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			q := startShard(t, 3, 3, fault.Set{})
			defer q.close()
			random := rand.New(rand.NewPCG(seed, 0))
			time.Sleep(2 * time.Second)
			for range 12 {
				at, _ := q.owner(-1)
				time.Sleep(time.Duration(random.IntN(1500)) * time.Millisecond)
				killed := random.IntN(2) == 0
				if killed {
					q.stop(at)
				} else {
					q.net.Isolate(q.nodes[at].id.Node, true)
				}
				if took := q.ownerless(at); took > electionAfterKill {
					t.Errorf("seed %d: the next owner came after %v, want at most %v", seed, took, electionAfterKill)
				}
				q.net.Isolate(q.nodes[at].id.Node, false)
				if killed {
					q.run(at, q.configuration(3))
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// faultInjector injects random faults into a testShard. At most one node is down at a time.
type faultInjector struct {
	q      *testShard
	random *rand.Rand
	down   int    // index of the node that is down, or -1
	resume func() // ends a simulated log stall; nil if there is none
	story  strings.Builder
}

func (s *faultInjector) logf(format string, args ...any) {
	fmt.Fprintf(&s.story, "%8.3f  "+format+"\n", append([]any{time.Since(s.q.start).Seconds()}, args...)...)
}

// inject applies a random fault to a node.
func (s *faultInjector) inject() {
	q, i := s.q, s.random.IntN(3)
	name, other := q.nodes[i].id.Node, q.nodes[(i+1+s.random.IntN(2))%3].id.Node
	late := time.Duration(20+s.random.IntN(430)) * time.Millisecond
	switch s.random.IntN(8) {
	case 0:
		s.logf("%s is cut off", name)
		q.net.Isolate(name, true)
	case 1:
		s.logf("%s does not hear %s", other, name)
		q.net.Cut(name, other, true)
	case 2, 3:
		inbound := s.random.IntN(2) == 0
		s.logf("%s is cut off in one direction, inbound: %v", name, inbound)
		for _, n := range q.nodes {
			if inbound {
				q.net.Cut(n.id.Node, name, true)
			} else {
				q.net.Cut(name, n.id.Node, true)
			}
		}
	case 4:
		s.logf("%s hears all %v late", name, late)
		q.net.SetDelay(func(_, to string) time.Duration {
			if to == name {
				return late
			}
			return 100 * time.Microsecond
		})
	case 5:
		s.logf("the log of %s stalls", name)
		if s.resume == nil && q.nodes[i].running.Load() {
			db := q.nodes[i].db
			s.resume = db.SimulateStall()
		}
	case 6:
		if q.nodes[i].running.Load() {
			s.logf("%s restarts", name)
			q.stop(i)
			q.run(i, q.configuration(3))
		}
	default:
		if s.down < 0 {
			s.logf("%s is killed", name)
			q.stop(i)
			s.down = i
		}
	}
}

// heal ends all faults, but does not restart a stopped node.
func (s *faultInjector) heal() {
	s.logf("all faults are over")
	for _, a := range s.q.nodes {
		for _, b := range s.q.nodes {
			s.q.net.Cut(a.id.Node, b.id.Node, false)
		}
	}
	s.q.net.SetDelay(func(string, string) time.Duration { return 100 * time.Microsecond })
	if s.resume != nil {
		s.resume()
		s.resume = nil
	}
}

// restart starts the node that is down.
func (s *faultInjector) restart() {
	if s.down >= 0 {
		s.q.run(s.down, s.q.configuration(3))
		s.down = -1
	}
}

// pause sleeps for a random time, so that the next fault often hits during an election.
func (s *faultInjector) pause() {
	if s.random.IntN(2) == 0 {
		time.Sleep(raftlib.DefaultHeartbeatTimeout + time.Duration(s.random.IntN(80)-20)*time.Millisecond)
		return
	}
	time.Sleep(time.Duration(s.random.IntN(2000)) * time.Millisecond)
}

// After any sequence of faults, the shard has an owner soon after a quorum is connected.
func TestElectionAfterFaults(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			q := startShard(t, 3, 3, fault.Set{})
			defer q.close()
			time.Sleep(2 * time.Second)
			for round := range uint64(12) {
				s := &faultInjector{q: q, random: rand.New(rand.NewPCG(seed, round)), down: -1}
				for range 1 + s.random.IntN(4) {
					s.inject()
					s.pause()
				}
				s.heal()
				if took := q.ownerless(-1); took > electionAfterFaults {
					t.Errorf("seed %d, round %d: an owner came after %v, want at most %v\n%s", seed, round, took, electionAfterFaults, s.story.String())
				}
				s.restart()
				time.Sleep(time.Duration(s.random.IntN(1500)) * time.Millisecond)
			}
		})
	}
}
