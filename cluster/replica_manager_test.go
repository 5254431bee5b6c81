package cluster

import (
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/setaside"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

func openTestDir(t *testing.T, fs vfs.FS) *datadir.Dir {
	t.Helper()
	dir, err := datadir.Open(fs, testDir, "a", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// A replica that fails to open can leave a log behind. Dropping the replica must delete that log,
// even if isEmpty had cached a true result for the shard.
func TestReconcileCleansUpFailedOpen(t *testing.T) {
	fs := vfs.NewMem()
	dir := openTestDir(t, fs)
	db, err := raftlog.Open(raftlog.Config{
		FS: fs, Path: dir.Join(datadir.LogDir), Directory: dir.ID(), Create: true, Log: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	state := batchlist.Open(t, fs, dir.Join("state"))
	defer state.Close(t)
	errTransport := errors.New("no transport")
	h := &replicaManager{
		dir: dir, host: &group.SharedResources{DB: db, State: state}, replicas: newReplicaSet(), log: slog.New(slog.DiscardHandler),
		transport: func(wire.GroupID, replica.ID) (raft.Transport, error) {
			log, err := db.OpenLog(0, 7)
			if err != nil {
				return nil, err
			}
			return nil, errors.Join(errTransport, log.StoreLog(&raft.Log{Index: 1, Term: 1}))
		},
	}
	without := &table.Table{Shards: make([]table.Shard, 1)}
	with := &table.Table{Shards: []table.Shard{{Replicas: []table.Replica{{Node: "a", DirectoryID: dir.ID().String(), Number: 7}}}}}
	for _, step := range []struct {
		table *table.Table
		fails error
		left  []uint64
	}{{without, nil, nil}, {with, errTransport, []uint64{7}}, {without, nil, nil}} {
		if err := h.reconcile(step.table)[0]; !errors.Is(err, step.fails) {
			t.Fatalf("reconcile = %v, want %v", err, step.fails)
		}
		if left, err := db.Replicas(0); err != nil || !slices.Equal(left, step.left) {
			t.Fatalf("replicas in the log database = %v, %v, want %v", left, err, step.left)
		}
	}
}

// A burst of table changes is coalesced, and the last table is always saved.
func TestReconcileCoalescesChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := openTestDir(t, vfs.NewMem())
		var newest atomic.Uint64
		rounds := 0
		state := batchlist.Open(t, vfs.NewMem(), "state")
		defer state.Close(t)
		h := &replicaManager{
			host: &group.SharedResources{State: state}, grow: func(int) {},
			dir: dir, log: slog.New(slog.DiscardHandler), wake: make(chan struct{}, 1),
			replicas: newReplicaSet(), setAside: setaside.New(vfs.NewMem(), setaside.Name, nil),
			table: func() *table.Table {
				rounds++
				return &table.Table{Index: newest.Load()}
			},
		}
		h.start()
		const changes = 1000
		for range changes {
			newest.Add(1)
			h.notify()
			time.Sleep(minReconcileInterval / 10)
		}
		time.Sleep(2 * minReconcileInterval)
		h.close()
		if rounds > changes/5 {
			t.Errorf("%d changes within %v caused %d reconciliations", changes, changes*minReconcileInterval/10, rounds)
		}
		if h.savedIndex != changes {
			t.Errorf("saved table has index %d, want %d", h.savedIndex, changes)
		}
	})
}
