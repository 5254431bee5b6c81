package cluster

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// TestOverview covers a healthy cluster, an unreachable node, a decommission and quorum loss.
func TestOverview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{Zone: "z1"})
		for _, name := range []string{"b", "c", "d"} {
			m.run(name, Network{Join: []string{a.address()}})
		}
		m.eventually("four nodes", time.Minute, func() error { return m.settled("a", "b", "c", "d") })
		for _, n := range m.up() {
			m.eventually("overview of "+n.name, 20*time.Second, func() error { return checkHealthyOverview(n.Overview(t.Context()), 4) })
		}

		// d is unreachable but still alive in gossip.
		cut := func(is bool) {
			for _, other := range []string{"a", "b", "c"} {
				m.links.Cut("d", other, is)
				m.links.Cut(other, "d", is)
			}
		}
		cut(true)
		began := time.Now()
		o := a.Overview(t.Context())
		if took := time.Since(began); took > viewTimeout+100*time.Millisecond {
			t.Errorf("Overview took %v with an unreachable node, want %v at most", took, viewTimeout)
		}
		if d := o.Nodes[3]; d.Name != "d" || !d.Alive || d.Responded || d.Owned != nil || d.Draining != nil {
			t.Errorf("an unreachable node: %+v, want alive, no response, and nothing more known", d)
		}
		cut(false)
		m.eventually("overview of all again", 20*time.Second, func() error { return checkHealthyOverview(a.Overview(t.Context()), 4) })

		if err := a.Decommission(t.Context(), "b", false); err != nil {
			t.Fatalf("Decommission: %v", err)
		}
		m.eventually("b has left", time.Minute, func() error {
			for _, node := range a.Overview(t.Context()).Nodes {
				if node.Name == "b" && (node.State != "left" || node.Replicas > 0) {
					return fmt.Errorf("b is %s with %d replicas", node.State, node.Replicas)
				}
			}
			return nil
		})
		m.eventually("overview of three", 20*time.Second, func() error { return checkHealthyOverview(a.Overview(t.Context()), 3) })
		if rejected, ok := errors.AsType[*DecommissionError](a.Decommission(t.Context(), "nobody", false)); !ok || rejected.Node != "nobody" {
			t.Errorf("Decommission of an unknown node = %v, want a DecommissionError", rejected)
		}
		m.nodes["c"].halt()
		m.nodes["d"].halt()
		m.eventually("no quorum", 5*time.Second, func() error {
			if o := a.Overview(t.Context()); o.State != ConditionNoQuorum || !o.State.Degraded() {
				return fmt.Errorf("state %s", o.State)
			}
			return nil
		})
	})
}

// checkHealthyOverview checks the overview of a settled cluster.
func checkHealthyOverview(o Overview, nodes int) error {
	if o.State != ConditionOK {
		return fmt.Errorf("state %s: %+v", o.State, o.Shards)
	}
	owned, replicas, leaders := 0, 0, 0
	for _, n := range o.Nodes {
		if !n.Alive || !n.Responded || n.State != "in" || n.Start != 1 || n.Address != string(n.Name) || *n.Draining || *n.StorageFull {
			return fmt.Errorf("node %+v", n)
		}
		owned += *n.Owned
		replicas += n.Replicas
		leaders += btoi(*n.LeadsControl)
		if *n.Owned != n.Preferred {
			return fmt.Errorf("node %s owns %d shards, want %d", n.Name, *n.Owned, n.Preferred)
		}
	}
	if len(o.Nodes) != nodes || owned != len(o.Shards) || replicas != placement.ReplicationFactor*len(o.Shards) || leaders != 1 {
		return fmt.Errorf("%d nodes, %d owned, %d replicas, %d control leaders", len(o.Nodes), owned, replicas, leaders)
	}
	for _, s := range o.Shards {
		if s.Owner != s.Wanted[0] || s.Ownership == 0 || s.Term == 0 || s.Step != nil || len(s.Replicas) != placement.ReplicationFactor {
			return fmt.Errorf("shard %+v", s)
		}
		for _, r := range s.Replicas {
			if r.Role != RoleVoter || r.Healthy == nil || !*r.Healthy || r.Applied == nil || r.Lag == nil || *r.Lag > 1 || r.Stopped != "" {
				return fmt.Errorf("shard %d: replica %+v", s.Shard, r)
			}
		}
	}
	return nil
}

// shardFixture is a healthy shard with voters a, b and c (replicas 1 to 3), owned by a.
type shardFixture struct {
	table *table.Table
	nodes []NodeOverview
	views map[string]*overviewReport
}

func fixtureDirectory(number uint64) replica.DirectoryID { return replica.DirectoryID{byte(number)} }

func fixtureReplica(node string, number uint64) replica.ID {
	return replica.ID{Node: node, Directory: fixtureDirectory(number), Number: number}
}

func newShardFixture() *shardFixture {
	s := &shardFixture{
		table: &table.Table{Nodes: map[string]table.Node{}, Shards: make([]table.Shard, 1)},
		views: map[string]*overviewReport{},
	}
	report := group.MembershipReport{Ownership: 40, Configuration: 9, Leader: fixtureReplica("a", 1).ServerID()}
	for i, name := range []string{"a", "b", "c"} {
		r := fixtureReplica(name, uint64(i+1))
		s.table.Nodes[name] = table.Node{DirectoryID: r.Directory.String()}
		s.table.Shards[0].Wanted = append(s.table.Shards[0].Wanted, name)
		s.table.Shards[0].Replicas = append(s.table.Shards[0].Replicas,
			table.Replica{Node: name, DirectoryID: r.Directory.String(), Number: r.Number})
		s.nodes = append(s.nodes, NodeOverview{Name: placement.NodeID(name), Alive: true, Responded: true})
		s.views[name] = &overviewReport{Replicas: []openReplicaReport{{ID: r.ServerID(), Term: 7, Applied: 100, Committed: 100}}}
		report.Replicas = append(report.Replicas, raftlib.ReplicaReport{ID: r.ServerID(), Voter: true, Healthy: true})
	}
	s.views["a"].Owned = []group.MembershipReport{report}
	return s
}

// silence makes a node unresponsive but alive in gossip.
func (s *shardFixture) silence(name string) {
	delete(s.views, name)
	for i := range s.nodes {
		if string(s.nodes[i].Name) == name {
			s.nodes[i].Responded = false
		}
	}
}

func (s *shardFixture) kill(name string) {
	s.silence(name)
	for i := range s.nodes {
		if string(s.nodes[i].Name) == name {
			s.nodes[i].Alive = false
		}
	}
}

// orphan makes a node report that it knows no leader.
func (s *shardFixture) orphan(name string) {
	r := s.views["a"].Owned[0]
	r.Ownership, r.Leader = 0, ""
	s.views[name].Owned = []group.MembershipReport{r}
}

func (s *shardFixture) owned() *group.MembershipReport { return &s.views["a"].Owned[0] }

func TestShardConditions(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(s *shardFixture)
		want   Condition
	}{
		{"healthy", func(*shardFixture) {}, ConditionOK},
		{"unhealthy voter", func(s *shardFixture) { s.owned().Replicas[2].Healthy = false }, ConditionReduced},
		{"a voter has stopped", func(s *shardFixture) { s.views["c"].Replicas[0].Stopped = "entry of version 9" }, ConditionReduced},
		{"a replica could not be opened", func(s *shardFixture) {
			s.views["c"] = &overviewReport{Failed: []failedReplicaReport{{Number: 3, Reason: "acknowledged writes are missing"}}}
		}, ConditionReduced},
		{"follower did not report", func(s *shardFixture) { s.silence("c") }, ConditionOK},
		{"a step", func(s *shardFixture) {
			s.views["b"].Steps = []control.ShardStep{{Step: placement.StepPromote, Node: "c"}}
		}, ConditionMoving},
		{"a replica that is to be added", func(s *shardFixture) { s.owned().Replicas = s.owned().Replicas[:2] }, ConditionMoving},
		{"a replica where none is wanted", func(s *shardFixture) { s.table.Shards[0].Wanted[2] = "d" }, ConditionMoving},
		{"owner did not report", func(s *shardFixture) { s.silence("a") }, ConditionUnknown},
		{"owner dead, election in progress", func(s *shardFixture) {
			s.orphan("b")
			s.orphan("c")
			s.kill("a")
		}, ConditionNoOwner},
		{"the owner died, the others have not noticed", func(s *shardFixture) { s.kill("a") }, ConditionNoOwner},
		{"two died", func(s *shardFixture) {
			s.orphan("b")
			s.kill("a")
			s.kill("c")
		}, ConditionNoQuorum},
		{"one died and one is silent", func(s *shardFixture) {
			s.orphan("b")
			s.kill("a")
			s.silence("c")
		}, ConditionUnknown},
		{"one died and one has stopped", func(s *shardFixture) {
			s.orphan("b")
			s.kill("a")
			s.views["c"].Replicas[0].Stopped = "entry of version 9"
		}, ConditionNoQuorum},
		{"all died", func(s *shardFixture) { s.kill("a"); s.kill("b"); s.kill("c") }, ConditionNoQuorum},
		{"one lost its disk and one died", func(s *shardFixture) {
			s.orphan("b")
			s.kill("a")
			s.kill("c")
			s.nodes[0].Emptied = true
		}, ConditionNoQuorum},
		{"two lost their disks", func(s *shardFixture) {
			s.orphan("b")
			s.kill("a")
			s.kill("c")
			s.nodes[0].Emptied = true
			s.table.Nodes["c"] = table.Node{DirectoryID: "rejoined"}
		}, ConditionLost},
	} {
		s := newShardFixture()
		tc.change(s)
		if got := newOverviewBuilder(s.table, s.nodes, s.views).shard(0); got.State != tc.want {
			t.Errorf("%s: state %s, want %s (%+v)", tc.name, got.State, tc.want, got)
		}
	}
}

func TestReplicaOverviews(t *testing.T) {
	s := newShardFixture()
	s.views["b"].Replicas[0].Applied = 90
	s.views["a"].Replicas[0].Applied = 101 // sampled after the commit index
	s.owned().Replicas[1].Voter = false
	s.silence("c")
	d := fixtureReplica("d", 4)
	s.table.Shards[0].Replicas = append(s.table.Shards[0].Replicas, table.Replica{Node: "d", DirectoryID: d.Directory.String(), Number: 4})
	// A deposed owner still claims the shard.
	s.views["b"].Owned = []group.MembershipReport{{
		Ownership: 39, Configuration: 99, Leader: fixtureReplica("b", 2).ServerID(),
		Replicas: []raftlib.ReplicaReport{{ID: raft.ServerID("b")}},
	}}

	got := newOverviewBuilder(s.table, s.nodes, s.views).shard(0)
	if got.Owner != "a" || got.Ownership != 40 || got.Term != 7 {
		t.Errorf("owner %s, ownership %d, term %d, want a, 40, 7", got.Owner, got.Ownership, got.Term)
	}
	show := func(n *uint64) string {
		if n == nil {
			return "?"
		}
		return fmt.Sprint(*n)
	}
	want := []string{
		"a 1 voter applied 101 lag 0", "b 2 non_voter applied 90 lag 10", "c 3 voter applied ? lag ?",
		"d 4 outside applied ? lag ?",
	}
	for i, r := range got.Replicas {
		if line := fmt.Sprintf("%s %d %s applied %s lag %s", r.Node, r.Number, r.Role, show(r.Applied),
			show(r.Lag)); i >= len(want) || line != want[i] {
			t.Errorf("replica %d: %s, want %v", i, line, want)
		}
	}
	if len(got.Replicas) != len(want) {
		t.Errorf("%d replicas, want %d", len(got.Replicas), len(want))
	}
}
