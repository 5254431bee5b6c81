package control

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

func TestPlanNodeStates(t *testing.T) {
	now := time.Now()
	nodes := func(states ...table.NodeState) *table.Table {
		t := &table.Table{Nodes: make(map[string]table.Node)}
		for i, state := range states {
			t.Nodes[string(rune('a'+i))] = table.Node{State: state}
		}
		return t
	}
	holding := nodes(table.Leaving, table.In, table.In)
	holding.Shards = []table.Shard{{Wanted: []string{"a"}}}
	for _, tt := range []struct {
		name  string
		t     *table.Table
		away  string
		since time.Duration
		want  table.NodeState // new state of node a; table.In means no change
	}{
		{"all nodes present", nodes(table.In, table.In, table.In, table.In), "", 0, table.In},
		{"away for a moment", nodes(table.In, table.In, table.In, table.In), "a", time.Second, table.In},
		{"away for long", nodes(table.In, table.In, table.In, table.In), "a", time.Hour, table.Gone},
		{"away for long, of three", nodes(table.In, table.In, table.In), "a", time.Hour, table.In},
		{"left", nodes(table.Leaving, table.In, table.In), "", 0, table.Left},
		{"leaves and holds a shard", holding, "", 0, table.In},
	} {
		alive, gone := make(map[string]bool), make(map[string]time.Time)
		for name := range tt.t.Nodes {
			alive[name] = name != tt.away
		}
		if tt.away != "" {
			gone[tt.away] = now.Add(-tt.since)
		}
		got := table.In
		for _, m := range planNodeStates(tt.t, alive, gone, now, time.Minute) {
			if m.Node != "a" {
				t.Errorf("%s: %s is marked %q", tt.name, m.Node, m.State)
			}
			got = m.State
		}
		if got != tt.want {
			t.Errorf("%s: mark %q, want %q", tt.name, got, tt.want)
		}
	}
	back := nodes(table.Gone, table.In)
	if got := planNodeStates(back, map[string]bool{"a": true, "b": true}, nil, now, time.Minute); len(got) != 1 || got[0].State != table.In {
		t.Errorf("marks when a node is back = %+v, want it in", got)
	}
}

// The feature level rises to the highest level that all nodes support, and only after all nodes
// have reported.
func TestPlanFeatureLevel(t *testing.T) {
	two := &table.Table{FeatureLevel: 1, Nodes: map[string]table.Node{"a": {DirectoryID: "1"}, "b": {DirectoryID: "2"}}}
	if c := planFeatureLevel(two, map[string]int{"a": 3}); c != nil {
		t.Errorf("raised before b reported its level = %+v", c)
	}
	if c := planFeatureLevel(two, map[string]int{"a": 3, "b": 2}); c == nil || c.Level != 2 || !slices.Equal(c.Directories, []string{"1", "2"}) {
		t.Errorf("raised = %+v, want level 2 for both directories", c)
	}
	if c := planFeatureLevel(two, map[string]int{"a": 3, "b": 1}); c != nil {
		t.Errorf("raised to the present level = %+v", c)
	}
}

func TestLeaderState(t *testing.T) {
	k := newLeaderState(4)
	nodes := &table.Table{Nodes: map[string]table.Node{"a": {}, "b": {}}}
	away := func(string, table.Node) bool { return false }
	first := time.Now()
	k.updateLiveness(nodes, away, first)
	k.updateLiveness(nodes, away, first.Add(time.Minute))
	if !k.downSince["b"].Equal(first) {
		t.Errorf("b is down since %v, want the first round", k.downSince["b"])
	}
	k.updateLiveness(nodes, func(name string, _ table.Node) bool { return name == "b" }, first.Add(time.Hour))
	if _, still := k.downSince["b"]; still || !k.alive["b"] || k.alive["a"] {
		t.Errorf("alive = %v, away = %v, want only a away", k.alive, k.downSince)
	}

	k.add("a", NodeReport{Owned: []group.MembershipReport{{Shard: 1, Ownership: 5}, {Shard: 2, Configuration: 7}}, FeatureLevel: 2})
	k.add("b", NodeReport{
		Owned: []group.MembershipReport{{Shard: 1, Ownership: 3, Configuration: 99}, {Shard: 2, Configuration: 8}}, Draining: true,
	})
	if k.owned[1].Node != "a" || k.owned[2].Node != "b" {
		t.Errorf("owned = %+v, want the later ownership, and the newest configuration of those without an owner", k.owned)
	}
	if !k.eligible["a"] || k.eligible["b"] || k.levels["a"] != 2 {
		t.Errorf("willing = %v, levels = %v", k.eligible, k.levels)
	}
}

// A replica that is not in its Raft group is dropped unless it was allocated for the next step.
func TestDiffReplicas(t *testing.T) {
	k := newLeaderState(1)
	const directory = "0011223344556677"
	replica := func(node string, number uint64) table.Replica {
		return table.Replica{Node: node, DirectoryID: directory, Number: number}
	}
	shard := table.Shard{Replicas: []table.Replica{replica("a", 1), replica("b", 2), replica("c", 3)}}
	id, err := shard.Replicas[0].ID()
	if err != nil {
		t.Fatal(err)
	}
	r := group.MembershipReport{Replicas: []raftlib.ReplicaReport{{ID: id.ServerID()}}}
	add := placement.Step{Kind: placement.StepAddNonvoter, Node: "c"}
	stays := func(table.Replica) bool { return false }
	k.fresh[3] = true
	if drops, waiting, err := k.diffReplicas(shard, r, add, stays); err != nil || !slices.Equal(drops, []uint64{2}) || waiting != 3 {
		t.Errorf("diffReplicas = %v, %d, %v, want 2 dropped and 3 waiting", drops, waiting, err)
	}
	k.lost[table.ReplicaKey{Number: 1}] = true
	drops, waiting, err := k.diffReplicas(shard, r, placement.Step{}, stays)
	if err != nil || !slices.Equal(drops, []uint64{1, 2, 3}) || waiting != 0 {
		t.Errorf("diffReplicas with a lost replica and no step = %v, %d, %v, want all dropped", drops, waiting, err)
	}
}
