package table

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

func testForm() *FormCluster {
	return &FormCluster{
		FeatureLevel: 1, ClusterID: "c1", IDSecret: bytes.Repeat([]byte{7}, IDSecretBytes), HeartbeatMS: 500,
		Shards: 4, Node: "a", DirectoryID: "0011223344556677",
	}
}

func TestFormCluster(t *testing.T) {
	table := &Table{}
	data, err := EncodeCommand(Command{Form: testForm()})
	if err != nil {
		t.Fatal(err)
	}
	if reason, err := table.Apply(data); reason != "" || err != nil {
		t.Fatalf("apply(form) = %q, %v", reason, err)
	}
	if !table.Formed() || table.ClusterID != "c1" || table.FeatureLevel != 1 || table.Version != tableVersion ||
		len(table.Shards) != 4 || table.HeartbeatMS != 500 {
		t.Errorf("table = %+v", table)
	}
	if want := map[string]Node{"a": {DirectoryID: "0011223344556677", Control: 1}}; !reflect.DeepEqual(table.Nodes, want) {
		t.Errorf("Nodes = %v, want %v", table.Nodes, want)
	}
	numbers := map[uint64]bool{firstControlReplica: true}
	for i, shard := range table.Shards {
		if len(shard.Replicas) != 1 || shard.Version != 1 || shard.Replicas[0].Node != "a" {
			t.Fatalf("shard %d = %+v, want one replica on a", i, shard)
		}
		number := shard.Replicas[0].Number
		if numbers[number] || number >= table.NextReplica {
			t.Errorf("shard %d: replica number %d was given before, or will be again", i, number)
		}
		numbers[number] = true
	}

	before, err := table.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if reason, err := table.Apply(data); reason == "" || err != nil {
		t.Errorf("second apply(form) = %q, %v, want a reason", reason, err)
	}
	after, err := table.Encode()
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("a rejected command changed the table to %s, %v", after, err)
	}
	got, err := Decode(after)
	if err != nil || !reflect.DeepEqual(got, table) {
		t.Errorf("decodeTable = %+v, %v, want %+v", got, err, table)
	}
}

func TestInvalidFormCluster(t *testing.T) {
	for name, corrupt := range map[string]func(*FormCluster){
		"shards":    func(c *FormCluster) { c.Shards = 3 },
		"secret":    func(c *FormCluster) { c.IDSecret = nil },
		"cluster":   func(c *FormCluster) { c.ClusterID = "" },
		"node":      func(c *FormCluster) { c.Node = "a/b" },
		"heartbeat": func(c *FormCluster) { c.HeartbeatMS = 0 },
	} {
		c := testForm()
		corrupt(c)
		table := &Table{}
		if reason := c.apply(table); reason == "" || table.Formed() {
			t.Errorf("%s: form = %q, formed %v, want a reason and no table", name, reason, table.Formed())
		}
	}
}

func TestDecodeErrors(t *testing.T) {
	good, err := EncodeCommand(Command{Form: testForm()})
	if err != nil {
		t.Fatal(err)
	}
	empty, err := EncodeCommand(Command{})
	if err != nil {
		t.Fatal(err)
	}
	later := append([]byte{commandVersion + 1}, good[1:]...)
	flipped := bytes.Clone(good)
	flipped[len(flipped)/2] ^= 1
	for _, tt := range []struct {
		name string
		data []byte
		want error
	}{
		{"later version", later, codec.ErrUnknownVersion},
		{"unknown kind", empty, codec.ErrUnknownVersion},
		{"flipped bit", flipped, codec.ErrCorrupt},
		{"short", good[:4], codec.ErrCorrupt},
		{"empty", nil, codec.ErrCorrupt},
	} {
		table := &Table{}
		if _, err := table.Apply(tt.data); !errors.Is(err, tt.want) || table.Formed() {
			t.Errorf("%s: apply = %v, want %v", tt.name, err, tt.want)
		}
	}
	for _, tt := range []struct {
		data string
		want error
	}{
		{`{"version":3,"cluster_id":"x"}`, codec.ErrUnknownVersion},
		{`{"version":1,"cluster_id":"x"}`, codec.ErrCorrupt},
		{`[`, codec.ErrCorrupt},
	} {
		if _, err := Decode([]byte(tt.data)); !errors.Is(err, tt.want) {
			t.Errorf("decodeTable(%s) = %v, want %v", tt.data, err, tt.want)
		}
	}
}

// A snapshot taken before the first command keeps the index and the configuration.
func TestUnformedTableRoundTrip(t *testing.T) {
	before := &Table{
		Index:         3,
		Configuration: ControlGroupMembership{Index: 2, Servers: []raftlib.StoredServer{{ID: "a/0011223344556677/1", Address: "a"}}},
	}
	data, err := before.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Decode(data); err != nil || !reflect.DeepEqual(got, before) {
		t.Errorf("decodeTable = %+v, %v, want %+v", got, err, before)
	}
}
