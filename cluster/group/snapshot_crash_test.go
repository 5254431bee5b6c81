package group

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/internal/testdisk"
)

// Sizes of installRun.
const (
	installOld = 20  // entries that the follower has
	installNew = 300 // last entry of the snapshot
)

// installRun installs a snapshot on a follower whose disk may lose power at any sync.
type installRun struct {
	old, full []string // the follower's state before and after the install
	stream    []byte
	faults    fault.Set
	noSync    bool // the state machine's Restore does not sync
	disk      *testdisk.CrashFS
}

func installMe() replica.ID {
	return replica.ID{Node: "b", Directory: replica.DirectoryID{2}, Number: 2}
}

func installServers() raft.Configuration {
	leader := replica.ID{Node: "a", Directory: replica.DirectoryID{1}, Number: 1}
	return raft.Configuration{Servers: append(leader.Configuration().Servers, installMe().Configuration().Servers...)}
}

// newInstallRun builds the state of a leader and takes the snapshot that the follower will install.
func newInstallRun(t *testing.T, f fault.Set, noSync bool, seed int64) *installRun {
	t.Helper()
	r := &installRun{faults: f, noSync: noSync, disk: testdisk.NewCrashFS(vfs.NewCrashableMem(), seed)}
	source := batchlist.Open(t, vfs.NewMem(), "state")
	defer source.Close(t)
	for i := range uint64(installNew) {
		batch := fmt.Sprint("batch ", i+1)
		r.full = append(r.full, batch)
		if i < installOld {
			r.old = append(r.old, batch)
		}
		header := fence{epoch: 1, term: 1, seq: i + 1}.append(nil)
		if err := source.Apply(0, [][]byte{[]byte(batch)}, i+1, header); err != nil {
			t.Fatal(err)
		}
	}
	p, err := source.Snapshot(0)
	if err != nil {
		t.Fatal(err)
	}
	var stream sliceWriter
	if _, err := p.WriteTo(&stream); err != nil {
		t.Fatal(err)
	}
	r.stream = stream
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	return r
}

type sliceWriter []byte

func (w *sliceWriter) Write(p []byte) (int, error) {
	*w = append(*w, p...)
	return len(p), nil
}

// installNode is a follower's storage, without Raft.
type installNode struct {
	db        *raftlog.DB
	state     *batchlist.State
	snapshots *snapshotStore
}

func (r *installRun) open(t *testing.T, fs vfs.FS) (n installNode, err error) {
	t.Helper()
	for _, dir := range []string{"log", "snapshots"} {
		if err := fs.MkdirAll(dir, 0o700); err != nil {
			return n, err
		}
	}
	if err := datadir.Sync(fs, "/"); err != nil {
		return n, err
	}
	n.db, err = raftlog.Open(raftlog.Config{
		FS: fs, Path: "log", Directory: replica.DirectoryID{2}, Create: true, Log: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		return n, err
	}
	n.state = batchlist.Open(t, fs, "state")
	n.state.RestoreNoSync = r.noSync
	log, err := n.db.OpenLog(0, installMe().Number)
	if err != nil {
		return n, err
	}
	n.snapshots = &snapshotStore{shard: 0, log: log, spool: spool.New(fs, "snapshots", nil), faults: r.faults}
	position, _, err := n.state.Position(0)
	n.snapshots.fsm = newShardFSM(0, n.state, position, fence{}, raftlog.SnapshotMeta{}, r.faults)
	n.snapshots.fsm.callbacks.configured = func(raft.Configuration, uint64) {}
	return n, err
}

func (n installNode) close(t *testing.T) {
	t.Helper()
	if err := n.db.Close(); err != nil {
		t.Error(err)
	}
	n.state.Close(t)
}

// load fills the follower's log and state, then installs the snapshot as Raft would, recording a
// crash image at each sync.
func (r *installRun) load(t *testing.T) {
	t.Helper()
	n, err := r.open(t, r.disk)
	if err != nil {
		t.Fatal(err)
	}
	defer n.close(t)
	logs := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(installServers())}}
	for i := uint64(2); i <= installOld; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 1, Data: []byte("entry")})
	}
	if err := n.snapshots.log.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	for i, batch := range r.old {
		if err := n.state.Apply(0, [][]byte{[]byte(batch)}, uint64(i+1), fence{}.append(nil)); err != nil {
			t.Fatal(err)
		}
	}
	n.snapshots.fsm.position.Store(installOld)
	r.disk.CrashAt(1, 1000, func() any { return nil }, func() any { return nil })
	sink, err := n.snapshots.Create(raft.SnapshotVersionMax, installNew, 1, installServers(), 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(r.stream); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	_, content, err := n.snapshots.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	received, err := n.snapshots.log.PendingInstall()
	if err != nil {
		t.Fatal(err)
	}
	if err := n.snapshots.install(received, content); err != nil {
		t.Fatal(err)
	}
	if err := content.Close(); err != nil {
		t.Fatal(err)
	}
	r.disk.MaybeCrash() // capture a final image after the completed install
}

// verifyRecovery starts the replica from a crash image. It must have either the old state and log,
// or the new state and an empty log.
func (r *installRun) verifyRecovery(t *testing.T, fs vfs.FS, done bool) error {
	t.Helper()
	n, err := r.open(t, fs)
	if err != nil {
		return err
	}
	defer n.close(t)
	host := &SharedResources{
		DB: n.db, Spool: n.snapshots.spool, State: n.state, Space: unlimitedSpace{}, Budget: NewInflightBudget(256 << 20),
		Rounds: newTestRounds(t), Timeout: raftlib.DefaultHeartbeatTimeout, Log: slog.New(slog.DiscardHandler),
	}
	g, err := host.Open(Config{Me: installMe(), Transport: raftnet.SoloTransport{Address: "b"}})
	if err != nil {
		return err
	}
	defer func() {
		g.Close()
	}()
	list, err := n.state.List(0)
	if err != nil {
		return err
	}
	status := g.Status()
	isNew := slices.Equal(list, r.full) && status.SnapshotIndex == installNew && status.FirstIndex == 0 && status.LastIndex == installNew
	isOld := len(list) <= installOld && slices.Equal(list, r.old[:len(list)]) && status.SnapshotIndex == 0 && status.LastIndex == installOld
	if !isNew && (!isOld || done) {
		return fmt.Errorf("state of %d batches with %+v", len(list), status)
	}
	if names, err := fs.List("snapshots"); err != nil || len(names) > 0 {
		return fmt.Errorf("snapshot files are left: %v, %w", names, err)
	}
	return nil
}

// The power fails at every sync of an install, and again at every sync of the recovery.
func TestInstallCrash(t *testing.T) {
	r := newInstallRun(t, fault.Set{}, false, 1)
	r.load(t)
	crashes := r.disk.Images()
	if len(crashes) < 4 {
		t.Fatalf("%d crash points, want at least those of file, directory, mark, state and log", len(crashes))
	}
	for i, p := range crashes {
		again := testdisk.NewCrashFS(p.Disk, int64(i))
		again.CrashAt(1, 100, func() any { return nil }, func() any { return nil })
		if err := r.verifyRecovery(t, again, i == len(crashes)-1); err != nil {
			t.Errorf("crash point %d: %v", i, err)
		}
		for j, p := range again.Images() {
			if err := r.verifyRecovery(t, p.Disk, i == len(crashes)-1); err != nil {
				t.Errorf("crash point %d, then %d: %v", i, j, err)
			}
		}
	}
}

func TestInstallCrashDetectsInjectedBugs(t *testing.T) {
	needsFaults(t)
	for _, tt := range []struct {
		name   string
		faults fault.Set
		noSync bool
	}{
		{"log reset before the state is restored", fault.Of(fault.LogBeforeState), false},
		{"state not synced before the log is reset", fault.Set{}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			// Try many seeds. Only a crash at one particular sync exposes the bug, and even then
			// the unsynced data may survive by chance.
			for seed := range int64(20) {
				r := newInstallRun(t, tt.faults, tt.noSync, seed)
				r.load(t)
				for _, p := range r.disk.Images() {
					if err := r.verifyRecovery(t, p.Disk, false); errors.Is(err, codec.ErrDataLoss) {
						return
					}
				}
			}
			t.Error("no crash point showed the fault")
		})
	}
}

func TestInstallRejectsStaleSnapshot(t *testing.T) {
	r := newInstallRun(t, fault.Set{}, false, 1)
	n, err := r.open(t, vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	defer n.close(t)
	n.snapshots.fsm.position.Store(installNew)
	sink, err := n.snapshots.Create(raft.SnapshotVersionMax, installNew, 1, installServers(), 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(r.stream); !errors.Is(err, errOldSnapshot) {
		t.Errorf("Write of a snapshot that the state has = %v, want errOldSnapshot", err)
	}
	if err := sink.Cancel(); err != nil {
		t.Error(err)
	}
	// While the snapshot is being received, the replica's state catches up with the snapshot's
	// index.
	n.snapshots.fsm.position.Store(installOld)
	if sink, err = n.snapshots.Create(raft.SnapshotVersionMax, installNew, 1, installServers(), 1, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(r.stream); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	n.snapshots.fsm.position.Store(installNew + 5)
	received, err := n.snapshots.log.PendingInstall()
	if err != nil || received.Index != installNew {
		t.Fatalf("mark = %+v, %v, want one at %d", received, err, installNew)
	}
	if err := n.snapshots.install(received, nil); !errors.Is(err, errOldSnapshot) {
		t.Errorf("install = %v, want errOldSnapshot", err)
	}
	if received, err = n.snapshots.log.PendingInstall(); err != nil || received.Index != 0 {
		t.Errorf("mark after the rejection = %+v, %v, want none", received, err)
	}
}
