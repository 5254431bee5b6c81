package raftnet

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
)

// watch checks the leases of all groups every millisecond for the given duration.
func (c *muxCluster) watch(d time.Duration) error {
	var errs []error
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if err := c.oneLeader(); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// delayedResponses partitions a leader while responses to it are delayed by almost a heartbeat
// timeout.
func delayedResponses(t *testing.T, f fault.Set) error {
	t.Helper()
	c := newMuxCluster(t, 48, f)
	defer c.close()
	for g := range c.nodes[0].replicas {
		c.leader(g, -1)
	}
	var errs []error
	for round := range 3 {
		victim := c.nodes[round].name
		c.net.SetDelay(func(_, to string) time.Duration {
			if to == victim {
				return 460 * time.Millisecond
			}
			return time.Millisecond
		})
		time.Sleep(3 * time.Second)
		for _, other := range c.nodes {
			c.net.Cut(victim, other.name, true)
		}
		errs = append(errs, c.watch(2*time.Second))
		for _, other := range c.nodes {
			c.net.Cut(victim, other.name, false)
		}
		c.net.SetDelay(func(string, string) time.Duration { return time.Millisecond })
		time.Sleep(3 * time.Second)
	}
	return errors.Join(errs...)
}

// No old leader has a lease after a new one was elected.
func TestLeaseDelayedResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := delayedResponses(t, fault.Set{}); err != nil {
			t.Error(err)
		}
	})
}

func TestLeaseDelayedResponsesDetectsInjectedBug(t *testing.T) {
	needsFaults(t)
	if testing.Short() {
		t.Skip("takes long")
	}
	synctest.Test(t, func(t *testing.T) {
		if err := delayedResponses(t, fault.Of(fault.LeaseFromResponse)); err == nil {
			t.Error("watch = nil for leases that are counted from the response")
		}
	})
}

// restarts repeatedly restarts one follower while the other is partitioned from the leader.
func restarts(t *testing.T, f fault.Set) error {
	t.Helper()
	c := newMuxCluster(t, 24, f)
	defer c.close()
	var errs []error
	random := rand.New(rand.NewPCG(3, 4))
	for range 6 {
		for g := range c.nodes[0].replicas {
			c.leader(g, -1)
		}
		unresponsive, restarted := random.IntN(3), 0
		if unresponsive == restarted {
			restarted = 1
		}
		for _, other := range c.nodes {
			if other.name != c.nodes[restarted].name {
				c.net.Cut(other.name, c.nodes[unresponsive].name, true)
				c.net.Cut(c.nodes[unresponsive].name, other.name, true)
			}
		}
		for range 4 {
			errs = append(errs, c.watch(time.Duration(150+random.IntN(300))*time.Millisecond))
			c.stop(restarted)
			c.run(restarted)
		}
		errs = append(errs, c.watch(600*time.Millisecond))
		c.net.Isolate(c.nodes[unresponsive].name, false)
	}
	return errors.Join(errs...)
}

// A restarted replica does not vote while a leader's lease may still rely on its earlier
// acknowledgments.
func TestLeaseRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := restarts(t, fault.Set{}); err != nil {
			t.Error(err)
		}
	})
}

func TestLeaseRestartDetectsInjectedBug(t *testing.T) {
	needsFaults(t)
	synctest.Test(t, func(t *testing.T) {
		if err := restarts(t, fault.Of(fault.VoteAfterRestart)); err == nil {
			t.Error("watch = nil for replicas that vote right after their start")
		}
	})
}

// Leases never overlap during transfers. The old lease ends when the transfer starts, even if it
// fails.
func TestLeaseEndsWithTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMuxCluster(t, 16, fault.Set{})
		defer c.close()
		for round := range 5 {
			for g := range c.nodes[0].replicas {
				at := c.leader(g, -1)
				r := c.nodes[at].replicas[g]
				term := r.raft.CurrentTerm()
				to := c.nodes[(at+1)%3]
				if round == 4 {
					c.net.Isolate(to.name, true)
					r.transport.EndLease(term)
				}
				err := r.raft.LeadershipTransferToServer(to.replicas[g].id, raft.ServerAddress(to.name)).Error()
				if round < 4 && err != nil {
					t.Errorf("round %d: transfer of group %d: %v", round, g, err)
				}
				if round == 4 && err == nil {
					t.Errorf("transfer of group %d to a node that cannot be reached succeeded", g)
				}
				c.net.Isolate(to.name, false)
				if r.transport.HoldsLease(term) {
					t.Errorf("group %d: old leader has a lease in term %d after the transfer", g, term)
				}
			}
			if err := c.watch(50 * time.Millisecond); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestLeaseHolds(t *testing.T) {
	const ms = time.Millisecond
	a, b, d, e := raft.ServerID("a"), raft.ServerID("b"), raft.ServerID("d"), raft.ServerID("e")
	me := raft.ServerID("me")
	type record struct {
		id   raft.ServerID
		term uint64
		sent time.Duration
	}
	tests := []struct {
		name    string
		records []record
		ended   uint64
		term    uint64
		voters  []raft.ServerID
		now     time.Duration
		want    bool
	}{
		{"the only voter", nil, 0, 5, []raft.ServerID{me}, 9000 * ms, true},
		{"no voters", nil, 0, 5, nil, 0, false},
		{"no responses", nil, 0, 5, []raft.ServerID{me, a, b}, 0, false},
		{"one of two responded", []record{{a, 5, 1000 * ms}}, 0, 5, []raft.ServerID{me, a, b}, 1449 * ms, true},
		{"at its end", []record{{a, 5, 1000 * ms}}, 0, 5, []raft.ServerID{me, a, b}, 1450 * ms, false},
		{
			"the newest counts",
			[]record{{a, 5, 1000 * ms}, {a, 5, 1400 * ms}, {a, 5, 1200 * ms}},
			0, 5,
			[]raft.ServerID{me, a, b},
			1849 * ms, true,
		},
		{"another term", []record{{a, 4, 1000 * ms}}, 0, 5, []raft.ServerID{me, a, b}, 1001 * ms, false},
		{"a later term", []record{{a, 5, 1000 * ms}, {b, 6, 1000 * ms}}, 0, 5, []raft.ServerID{me, a, b}, 1001 * ms, false},
		{"response from an old term", []record{{a, 6, 1000 * ms}, {a, 5, 1400 * ms}}, 0, 6, []raft.ServerID{me, a, b}, 1450 * ms, false},
		{"ended", []record{{a, 5, 1000 * ms}}, 5, 5, []raft.ServerID{me, a, b}, 1001 * ms, false},
		{"ended before", []record{{a, 5, 1000 * ms}}, 4, 5, []raft.ServerID{me, a, b}, 1001 * ms, true},
		{"a non-voter responded", []record{{d, 5, 1000 * ms}}, 0, 5, []raft.ServerID{me, a, b}, 1001 * ms, false},
		{"five voters, two responded", []record{{a, 5, 1000 * ms}, {b, 5, 1300 * ms}}, 0, 5, []raft.ServerID{me, a, b, d, e}, 1449 * ms, true},
		{
			"five voters, the older of two counts",
			[]record{{a, 5, 1000 * ms}, {b, 5, 1300 * ms}},
			0, 5,
			[]raft.ServerID{me, a, b, d, e},
			1450 * ms, false,
		},
		{
			"five voters, the third newest counts",
			[]record{{a, 5, 1000 * ms}, {b, 5, 1300 * ms}, {d, 5, 1400 * ms}},
			0, 5,
			[]raft.ServerID{me, a, b, d, e},
			1749 * ms, true,
		},
		{"two voters", []record{{a, 5, 1000 * ms}}, 0, 5, []raft.ServerID{me, a}, 1449 * ms, true},
		{"four voters need two others", []record{{a, 5, 1000 * ms}}, 0, 5, []raft.ServerID{me, a, b, d}, 1001 * ms, false},
		{"not a voter itself", []record{{a, 5, 1000 * ms}, {b, 5, 1000 * ms}}, 0, 5, []raft.ServerID{a, b, d}, 1449 * ms, true},
		{"not a voter itself, one response", []record{{a, 5, 1000 * ms}}, 0, 5, []raft.ServerID{a, b, d}, 1001 * ms, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			l := newLease(500 * ms)
			for _, r := range tt.records {
				l.record(r.id, r.term, r.sent)
			}
			l.end(tt.ended)
			if got := l.holds(tt.term, tt.voters, me, tt.now); got != tt.want {
				t.Errorf("holds(%d, %v, %v) = %v, want %v", tt.term, tt.voters, tt.now, got, tt.want)
			}
		})
	}
}

func TestTickets(t *testing.T) {
	const ms = time.Millisecond
	tests := []struct {
		name   string
		number uint64 // 0 means the number of the issued ticket
		term   uint64
		leader raft.ServerID
		now    time.Duration
		want   time.Duration
	}{
		{"good", 0, 5, "l", 1040 * ms, 60 * ms},
		{"too old", 0, 5, "l", 1100 * ms, 0},
		{"another term", 0, 6, "l", 1000 * ms, 0},
		{"another leader", 0, 5, "m", 1000 * ms, 0},
		{"another number", 2, 5, "l", 1000 * ms, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var k transferTicketIssuer
			if got := k.redeem(0, 0, "", 0); got > 0 {
				t.Errorf("take without a ticket = %v, want none", got)
			}
			number := k.issue(5, "l", 1000*ms)
			kind := number
			if tt.number != 0 {
				kind = tt.number
			}
			if got := max(0, k.redeem(kind, tt.term, tt.leader, tt.now)); got != tt.want {
				t.Errorf("take = %v, want %v", got, tt.want)
			}
			if tt.want > 0 {
				if got := k.redeem(number, 5, "l", 1000*ms); got > 0 {
					t.Errorf("second take = %v, want none", got)
				}
			}
			again := k.issue(5, "l", 1000*ms)
			if again == number {
				t.Errorf("two tickets have the number %d", number)
			}
			if got := k.redeem(number, 5, "l", 1000*ms); got > 0 {
				t.Errorf("take of a ticket after the next was given = %v, want none", got)
			}
		})
	}
}

// The lease clock is monotonic.
func TestLeaseClock(t *testing.T) {
	last := LeaseClock()
	for range 1000 {
		now := LeaseClock()
		if now < last {
			t.Fatalf("LeaseClock = %v after %v", now, last)
		}
		last = now
	}
	if last <= 0 {
		t.Errorf("LeaseClock = %v, want more than 0", last)
	}
}
