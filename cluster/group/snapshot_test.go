package group

import (
	"errors"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
)

// testSnapshots returns a snapshot store for a replica that has applied entries up to the given
// position.
func testSnapshots(t *testing.T, fs vfs.FS, sm StateMachine, position uint64, f fence) *snapshotStore {
	t.Helper()
	db := openLog(t, fs)
	t.Cleanup(func() { _ = db.Close() })
	g, err := db.OpenLog(2, 5)
	if err != nil {
		t.Fatal(err)
	}
	if err := fs.MkdirAll("snapshots", 0o700); err != nil {
		t.Fatal(err)
	}
	s := &snapshotStore{shard: 2, log: g, spool: spool.New(fs, "snapshots", nil)}
	if sm == nil {
		state := batchlist.Open(t, vfs.NewMem(), "state")
		t.Cleanup(func() { state.Close(t) })
		sm = state
	}
	s.fsm = newShardFSM(2, sm, position, f, raftlog.SnapshotMeta{}, fault.Set{})
	s.fsm.callbacks.configured = func(raft.Configuration, uint64) {}
	s.fsm.callbacks.pending = func() bool { return false }
	return s
}

func testServers() raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{
		{ID: "a/00/1", Address: "a"}, {ID: "b/00/2", Address: "b", Suffrage: raft.Nonvoter},
	}}
}

func TestSnapshotStore(t *testing.T) {
	s := testSnapshots(t, vfs.NewMem(), nil, 0, fence{})
	if list, err := s.List(); len(list) != 0 || err != nil {
		t.Fatalf("List of nothing = %v, %v", list, err)
	}
	conf := testServers()
	for _, index := range []uint64{10, 11, 9} {
		sink, err := s.Create(raft.SnapshotVersionMax, index, 3, conf, 4, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := (shardSnapshot{noSync: true}).Persist(sink); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); (err == nil) != (index > 9) {
			t.Errorf("Close of a snapshot at %d = %v", index, err)
		}
	}
	cancelled, err := s.Create(raft.SnapshotVersionMax, 99, 3, conf, 4, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := cancelled.Cancel(); err != nil {
		t.Fatal(err)
	}
	list, err := s.List()
	want := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, ID: "3-11", Index: 11, Term: 3, Configuration: conf, ConfigurationIndex: 4}
	if err != nil || len(list) != 1 || !reflect.DeepEqual(list[0], want) {
		t.Errorf("List = %+v, %v, want only %+v", list, err, want)
	}
	if _, _, err := s.Open("3-11"); !errors.Is(err, errNotReplayed) {
		t.Errorf("Open before the log was replayed = %v, want errNotReplayed", err)
	}
	if _, err := s.Create(raft.SnapshotVersionMax+1, 1, 1, conf, 1, nil); !errors.Is(err, codec.ErrUnknownVersion) {
		t.Errorf("Create of a later version = %v, want ErrUnknownVersion", err)
	}
	empty, err := s.Create(raft.SnapshotVersionMax, 99, 3, conf, 4, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := empty.Close(); !errors.Is(err, errNoContent) {
		t.Errorf("Close of an undeclared, empty snapshot = %v, want errNoContent", err)
	}
}

func TestCheckConsistency(t *testing.T) {
	for _, tt := range []struct {
		name                            string
		position, snapshot, first, last uint64
		ok                              bool
	}{
		{"new", 0, 0, 0, 0, true},
		{"nothing applied yet", 0, 0, 1, 5, true},
		{"behind, the log has the rest", 3, 0, 1, 5, true},
		{"all applied", 5, 0, 1, 5, true},
		{"log cut away", 5, 5, 0, 0, true},
		{"log cut in part", 9, 5, 4, 9, true},
		{"state right at the cut", 5, 5, 6, 9, true},
		{"state before its snapshot", 4, 5, 6, 9, false},
		{"state before its snapshot, log has it", 4, 5, 1, 9, false},
		{"log starts after the state", 4, 0, 6, 9, false},
		{"state after the log", 6, 0, 1, 5, false},
		{"state after the snapshot, no log", 6, 5, 0, 0, false},
		{"no log at all", 6, 0, 0, 0, false},
	} {
		err := checkConsistency(tt.position, tt.snapshot, tt.first, tt.last)
		if (err == nil) != tt.ok || err != nil && !errors.Is(err, codec.ErrDataLoss) {
			t.Errorf("%s: checkConsistency = %v, want ok %v", tt.name, err, tt.ok)
		}
	}
}

func TestTrailingLogs(t *testing.T) {
	for _, tt := range []struct {
		name              string
		followers         bool
		entries, logBytes int64
		want              uint64
	}{
		{"no replica lags", false, 100, 100, 0},
		{"nothing was counted", true, 0, 0, maxTrailing},
		{"small entries", true, 8192, 8192 * 100, maxTrailing},
		{"entries of 4 KiB", true, 4096, 16 << 20, 2048},
		{"entries of 1 MiB", true, 16, 16 << 20, minTrailing},
	} {
		if got := trailingLogs(tt.followers, tt.entries, tt.logBytes); got != tt.want {
			t.Errorf("%s: trail(%v, %d, %d) = %d, want %d", tt.name, tt.followers, tt.entries, tt.logBytes, got, tt.want)
		}
	}
}
