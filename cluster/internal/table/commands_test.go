package table

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func checkApply(t *testing.T, table *Table, c Command, reason string) {
	t.Helper()
	data, err := EncodeCommand(c)
	if err != nil {
		t.Fatal(err)
	}
	before, err := table.Encode()
	if err != nil {
		t.Fatal(err)
	}
	next := *table
	got, err := next.Apply(data)
	if err != nil {
		t.Fatalf("apply(%s) = %v", data[commandHeaderBytes:], err)
	}
	if (reason == "") != (got == "") || !strings.Contains(got, reason) {
		t.Fatalf("apply(%s) = %q, want %q in it", data[commandHeaderBytes:], got, reason)
	}
	// The previous table may have concurrent readers.
	if after, err := table.Encode(); err != nil || !bytes.Equal(before, after) {
		t.Fatalf("apply(%s) changed the table that it began with", data[commandHeaderBytes:])
	}
	*table = next
}

func TestTableChanges(t *testing.T) {
	const a, b, b2 = "0011223344556677", "1111111111111111", "2222222222222222"
	table := &Table{}
	checkApply(t, table, Command{Join: &JoinNode{FeatureLevel: 1, Node: "b", DirectoryID: b}}, "not formed")
	checkApply(t, table, Command{Form: testForm()}, "")
	next := table.NextReplica
	checkApply(t, table, Command{Join: &JoinNode{FeatureLevel: 1, Node: "b", DirectoryID: b, Zone: "z"}}, "")
	checkApply(t, table, Command{Join: &JoinNode{FeatureLevel: 1, Node: "b", DirectoryID: b, Zone: "y"}}, "")
	if got := table.Nodes["b"]; got != (Node{DirectoryID: b, Control: next, Zone: "y"}) || table.NextReplica != next+1 {
		t.Errorf("b = %+v, next number %d, want control %d, zone y and %d", got, table.NextReplica, next, next+1)
	}
	checkApply(t, table, Command{Join: &JoinNode{FeatureLevel: 1, Node: "x/y", DirectoryID: b}}, "name")

	checkApply(t, table, Command{Place: &PlaceShards{Shards: []ShardPlacement{{Shard: 1, Wanted: []string{"b", "c"}}}}}, "unknown node")
	checkApply(t, table, Command{Place: &PlaceShards{Shards: []ShardPlacement{{Shard: 9, Wanted: []string{"b"}}}}}, "shard 9")
	checkApply(t, table, Command{Place: &PlaceShards{Shards: []ShardPlacement{{Shard: 1, Wanted: []string{"b", "a"}}}}}, "")
	shard := table.Shards[1]
	if shard.Version != 2 || !slices.Equal(shard.Wanted, []string{"b", "a"}) || len(shard.Replicas) != 1 {
		t.Errorf("shard 1 = %+v", shard)
	}
	checkApply(t, table, Command{Add: &AddReplica{Shard: 1, Version: 1, Node: "b"}}, "not at version")
	checkApply(t, table, Command{Add: &AddReplica{Shard: 1, Version: 2, Node: "c"}}, "unknown node")
	number := table.NextReplica
	checkApply(t, table, Command{Add: &AddReplica{Shard: 1, Version: 2, Node: "b"}}, "")
	checkApply(t, table, Command{Add: &AddReplica{Shard: 1, Version: 3, Node: "b"}}, "has a replica")
	if r, ok := table.Shards[1].ReplicaOn("b", b); !ok || r.Number != number || table.NextReplica != number+1 {
		t.Errorf("replica of b = %+v, %v, want number %d", r, ok, number)
	}

	// Node b loses its disk. Its old replica stays in the table until the Raft group has removed
	// it.
	checkApply(t, table, Command{Join: &JoinNode{FeatureLevel: 1, Node: "b", DirectoryID: b2}}, "")
	old := replica.ID{Node: "b", Directory: replica.DirectoryID{0x11, 0x11, 0x11, 0x11, 0x11, 0x11, 0x11, 0x11}, Number: number}
	if _, ok := table.Shards[1].ReplicaOn("b", b2); ok || !table.ReplicaLost(1, old) || table.Nodes["b"].Control == next {
		t.Errorf("after the loss of b's disk shard 1 = %+v, b = %+v", table.Shards[1], table.Nodes["b"])
	}
	checkApply(t, table, Command{Add: &AddReplica{Shard: 1, Version: table.Shards[1].Version, Node: "b"}}, "")
	checkApply(t, table, Command{Drop: &DropReplica{Shard: 1, Number: number}}, "")
	checkApply(t, table, Command{Drop: &DropReplica{Shard: 1, Number: number}}, "")
	checkApply(t, table, Command{Drop: &DropReplica{Shard: 0, Number: table.Shards[0].Founder}}, "no replica")

	checkApply(t, table, Command{SetState: &SetNodeState{Node: "b", DirectoryID: b, State: Gone}}, "no node")
	checkApply(t, table, Command{SetState: &SetNodeState{Node: "b", DirectoryID: b2, State: "odd"}}, "unknown node state")
	checkApply(t, table, Command{Remove: &RemoveNode{Node: "b", DirectoryID: b2}}, "not left")
	checkApply(t, table, Command{SetState: &SetNodeState{Node: "b", DirectoryID: b2, State: Left}}, "")
	checkApply(t, table, Command{Join: &JoinNode{FeatureLevel: 1, Node: "b", DirectoryID: b2}}, "decommissioned")
	checkApply(t, table, Command{Remove: &RemoveNode{Node: "b", DirectoryID: b}}, "")
	if _, ok := table.Nodes["b"]; !ok {
		t.Error("RemoveNode for a stale directory removed b")
	}
	checkApply(t, table, Command{Remove: &RemoveNode{Node: "b", DirectoryID: b2}}, "")
	if _, ok := table.Nodes["b"]; ok || table.Nodes["a"].DirectoryID != a {
		t.Errorf("nodes = %v, want a alone", table.Nodes)
	}
	data, err := table.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Decode(data); err != nil || !reflect.DeepEqual(got, table) {
		t.Errorf("decodeTable = %+v, %v, want %+v", got, err, table)
	}
}
