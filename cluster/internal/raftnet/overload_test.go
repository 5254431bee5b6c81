package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// overload makes the node's monitor report a run queue that does not move.
func (n *muxNode) overload() {
	synctest.Wait() // for the mux's own probe
	n.mux.cfg.Load.Probe(func(func()) {})
}

// An overloaded node runs its timers on time but reads its connections late. The leader stays in
// office if the delay is measured as overload, and not if it is the network's.
func TestOverloadCausesNoElection(t *testing.T) {
	const delay = 3 * raftlib.DefaultHeartbeatTimeout
	for _, tt := range []struct {
		name                        string
		leader, followers, measured bool
	}{
		{name: "leader", leader: true, measured: true},
		{name: "followers", followers: true, measured: true},
		{name: "all", leader: true, followers: true, measured: true},
		{name: "slow network to the leader", leader: true},
		{name: "slow network to the followers", followers: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMuxCluster(t, 1, fault.Set{})
				defer c.close()
				c.apply(0, "first")
				at := c.leader(0, -1)
				leader := c.nodes[at].replicas[0]
				term := leader.raft.CurrentTerm()
				time.Sleep(time.Second)
				late := map[string]time.Duration{}
				for i, n := range c.nodes {
					if i == at && tt.leader || i != at && tt.followers {
						late[n.name] = delay
						if tt.measured {
							n.overload()
						}
					}
				}
				c.net.SetDelay(func(_, to string) time.Duration { return late[to] })
				time.Sleep(2 * raftlib.DefaultHeartbeatTimeout)
				if leader.transport.HoldsLease(term) {
					t.Error("the leader holds a lease without timely responses")
				}
				time.Sleep(10 * delay)
				stayed := leader.raft.State() == raft.Leader && leader.raft.CurrentTerm() == term
				if stayed != tt.measured {
					t.Errorf("the leader stayed in office = %v, want %v", stayed, tt.measured)
				}
			})
		})
	}
}

func TestOverloadedLeaderWithoutQuorumStepsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMuxCluster(t, 1, fault.Set{})
		defer c.close()
		at := c.leader(0, -1)
		c.nodes[at].overload()
		c.net.Isolate(c.nodes[at].name, true)
		for range (overload.MaxGrace + 2*raftlib.DefaultHeartbeatTimeout) / (10 * time.Millisecond) {
			time.Sleep(10 * time.Millisecond)
			if err := c.oneLeader(); err != nil {
				t.Fatal(err)
			}
		}
		if state := c.nodes[at].replicas[0].raft.State(); state == raft.Leader {
			t.Errorf("state of the isolated leader = %v", state)
		}
		c.leader(0, at)
	})
}

// A held call must not keep a removed follower supplied with heartbeats.
func TestHeartbeatsToRemovedFollowerEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMuxCluster(t, 1, fault.Set{})
		defer c.close()
		c.apply(0, "first")
		at := c.leader(0, -1)
		time.Sleep(time.Second)
		removed := c.nodes[(at+1)%3].replicas[0]
		if err := c.nodes[at].replicas[0].raft.RemoveServer(removed.id, 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep((heldTimeouts + 2) * raftlib.DefaultHeartbeatTimeout)
		if silence := time.Since(removed.raft.LastContact()); silence < raftlib.DefaultHeartbeatTimeout {
			t.Errorf("the removed follower heard from the leader %v ago", silence)
		}
	})
}
