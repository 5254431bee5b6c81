package table

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func must(t *testing.T, table *Table, c Command, reason string) {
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
		t.Fatalf("apply(%s) = %v", data[commandHeadBytes:], err)
	}
	if (reason == "") != (got == "") || !strings.Contains(got, reason) {
		t.Fatalf("apply(%s) = %q, want %q in it", data[commandHeadBytes:], got, reason)
	}
	// The previous table may have concurrent readers.
	if after, err := table.Encode(); err != nil || !bytes.Equal(before, after) {
		t.Fatalf("apply(%s) changed the table that it began with", data[commandHeadBytes:])
	}
	*table = next
}

func TestTableChanges(t *testing.T) {
	const a, b, b2 = "0011223344556677", "1111111111111111", "2222222222222222"
	table := &Table{}
	must(t, table, Command{Join: &Join{Node: "b", DirectoryID: b}}, "not formed")
	must(t, table, Command{Form: testForm()}, "")
	next := table.NextReplica
	must(t, table, Command{Join: &Join{Node: "b", DirectoryID: b, Zone: "z"}}, "")
	must(t, table, Command{Join: &Join{Node: "b", DirectoryID: b, Zone: "y"}}, "")
	if got := table.Nodes["b"]; got != (Node{DirectoryID: b, Control: next, Zone: "y"}) || table.NextReplica != next+1 {
		t.Errorf("b = %+v, next number %d, want control %d, zone y and %d", got, table.NextReplica, next, next+1)
	}
	must(t, table, Command{Join: &Join{Node: "x/y", DirectoryID: b}}, "name")

	must(t, table, Command{Place: &Place{Shards: []PlacedShard{{Shard: 1, Wanted: []string{"b", "c"}}}}}, "unknown node")
	must(t, table, Command{Place: &Place{Shards: []PlacedShard{{Shard: 9, Wanted: []string{"b"}}}}}, "shard 9")
	must(t, table, Command{Place: &Place{Shards: []PlacedShard{{Shard: 1, Wanted: []string{"b", "a"}}}}}, "")
	shard := table.Shards[1]
	if shard.Version != 2 || !slices.Equal(shard.Wanted, []string{"b", "a"}) || len(shard.Replicas) != 1 {
		t.Errorf("shard 1 = %+v", shard)
	}
	must(t, table, Command{Add: &Add{Shard: 1, Version: 1, Node: "b"}}, "not at version")
	must(t, table, Command{Add: &Add{Shard: 1, Version: 2, Node: "c"}}, "unknown node")
	number := table.NextReplica
	must(t, table, Command{Add: &Add{Shard: 1, Version: 2, Node: "b"}}, "")
	must(t, table, Command{Add: &Add{Shard: 1, Version: 3, Node: "b"}}, "has a replica")
	if r, ok := table.Shards[1].Of("b", b); !ok || r.Number != number || table.NextReplica != number+1 {
		t.Errorf("replica of b = %+v, %v, want number %d", r, ok, number)
	}

	// b loses its disk: its old replica stays in the table until the group is rid of it.
	must(t, table, Command{Join: &Join{Node: "b", DirectoryID: b2}}, "")
	old := replica.ID{Node: "b", Directory: replica.DirectoryID{0x11, 0x11, 0x11, 0x11, 0x11, 0x11, 0x11, 0x11}, Number: number}
	if _, ok := table.Shards[1].Of("b", b2); ok || !table.Lost(1, old) || table.Nodes["b"].Control == next {
		t.Errorf("after the loss of b's disk shard 1 = %+v, b = %+v", table.Shards[1], table.Nodes["b"])
	}
	must(t, table, Command{Add: &Add{Shard: 1, Version: table.Shards[1].Version, Node: "b"}}, "")
	must(t, table, Command{Drop: &Drop{Shard: 1, Number: number}}, "")
	must(t, table, Command{Drop: &Drop{Shard: 1, Number: number}}, "")
	must(t, table, Command{Drop: &Drop{Shard: 0, Number: table.Shards[0].Founder}}, "no replica")

	must(t, table, Command{Mark: &Mark{Node: "b", DirectoryID: b, State: Gone}}, "no node")
	must(t, table, Command{Mark: &Mark{Node: "b", DirectoryID: b2, State: "odd"}}, "unknown node state")
	must(t, table, Command{Forget: &Forget{Node: "b", DirectoryID: b2}}, "not left")
	must(t, table, Command{Mark: &Mark{Node: "b", DirectoryID: b2, State: Left}}, "")
	must(t, table, Command{Join: &Join{Node: "b", DirectoryID: b2}}, "decommissioned")
	must(t, table, Command{Forget: &Forget{Node: "b", DirectoryID: b}}, "")
	if _, ok := table.Nodes["b"]; !ok {
		t.Error("RemoveNode for a stale directory removed b")
	}
	must(t, table, Command{Forget: &Forget{Node: "b", DirectoryID: b2}}, "")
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
