package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/history"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
)

// crashDisk is an in-memory disk that takes snapshots just before syncs. Each snapshot holds the
// data that would survive a power loss at that moment.
type crashDisk struct {
	vfs.FS

	mem *vfs.MemFS

	mu       sync.Mutex // guards the following fields; held while a snapshot is taken
	every    int        // number of syncs between snapshots; 0 disables snapshots
	syncs    int
	skipSync bool // injected bug: syncs do nothing
	history  *history.History
	crashes  []crashImage
}

// crashImage holds the disk contents and the client history at the moment of a simulated power loss.
type crashImage struct {
	disk    *vfs.MemFS
	history []history.Op
}

const maxCrashes = 40 // per run

func newCrashDisk() *crashDisk {
	mem := vfs.NewCrashableMem()
	return &crashDisk{FS: mem, mem: mem}
}

func (d *crashDisk) captureCrashes(every int, h *history.History, skipSync bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.every, d.history, d.skipSync = every, h, skipSync
}

// beforeSync takes a snapshot if one is due, and reports whether the sync should be executed.
func (d *crashDisk) beforeSync() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncs++
	if d.every > 0 && d.syncs%d.every == 0 && len(d.crashes) < maxCrashes {
		before := d.history.Copy()
		disk := d.mem.CrashClone(vfs.CrashCloneCfg{})
		d.crashes = append(d.crashes, crashImage{disk: disk, history: historyAtCrash(before, d.history.Copy())})
	}
	return !d.skipSync
}

func (d *crashDisk) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return crashFile{File: f, disk: d}, nil
}

func (d *crashDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.file(d.FS.Create(name, category))
}

func (d *crashDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return d.file(d.FS.OpenReadWrite(name, category, opts...))
}

func (d *crashDisk) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.file(d.FS.ReuseForWrite(oldname, newname, category))
}

func (d *crashDisk) OpenDir(name string) (vfs.File, error) {
	return d.file(d.FS.OpenDir(name))
}

type crashFile struct {
	vfs.File

	disk *crashDisk
}

func (f crashFile) Sync() error {
	if !f.disk.beforeSync() {
		return nil
	}
	return f.File.Sync()
}

func (f crashFile) SyncData() error {
	if !f.disk.beforeSync() {
		return nil
	}
	return f.File.SyncData()
}

func (f crashFile) SyncTo(length int64) (bool, error) {
	if !f.disk.beforeSync() {
		return true, nil
	}
	return f.File.SyncTo(length)
}

// crashRun configures one power loss test.
type crashRun struct {
	every    int   // syncs between two crashes
	writes   int64 // the load ends after this many responses
	skipSync bool  // injected bug: syncs do nothing
	faults   func(c host.Committer, object actor.ID, ownership uint64, batch []byte, done func(error))
}

// run captures crash images under load. It then starts a node on each image and checks the node's
// data against the image's client history.
func (r crashRun) run(t *testing.T) error {
	t.Helper()
	m := newMemNode(t)
	disk := newCrashDisk()
	internalnode.ExtrasOf(&m.cfg.Internal).FS = disk
	if r.faults != nil {
		internalnode.ExtrasOf(&m.cfg.Internal).Host = func(c *host.Config) { c.Committer = faultyCommitter{c.Committer, r.faults} }
	}
	m.start()
	h := &history.History{}
	disk.captureCrashes(r.every, h, r.skipSync)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	loading, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	l := startLoad(loading, t, m.url, m.dial(), h, "crash", r.writes)
	select {
	case <-l.reached:
	case <-l.gone:
	}
	disk.captureCrashes(0, h, r.skipSync)
	stopLoad()
	errs := []error{l.wait(), checkHistory(ctx, newClient(t, m.dial()), m.url, h.Copy())}
	m.stop()

	internalnode.ExtrasOf(&m.cfg.Internal).Host = nil
	for i, c := range disk.crashes {
		if err := verifyCrash(ctx, t, m, c); err != nil {
			errs = append(errs, fmt.Errorf("crash %d of %d, after %d writes: %w", i+1, len(disk.crashes), len(c.history), err))
		}
	}
	if len(disk.crashes) == 0 {
		t.Error("no crash image was captured")
	}
	return errors.Join(errs...)
}

func verifyCrash(ctx context.Context, t *testing.T, m *testNode, c crashImage) error {
	t.Helper()
	internalnode.ExtrasOf(&m.cfg.Internal).FS = c.disk
	if err := m.tryStart(); err != nil {
		return err
	}
	return errors.Join(checkHistory(ctx, newClient(t, m.dial()), m.url, c.history), m.tryStop())
}

// A power loss at any sync loses no acknowledged write.
func TestPowerLoss(t *testing.T) {
	if err := (crashRun{every: 5, writes: 1500}).run(t); err != nil {
		t.Error(err)
	}
}

// lateCommitter acknowledges a batch immediately and commits it several batches later.
type lateCommitter struct {
	mu      sync.Mutex // guards the following field
	waiting []func()
}

func (l *lateCommitter) commit(c host.Committer, object actor.ID, ownership uint64, batch []byte, done func(error)) {
	done(nil)
	const most = 8
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, func() { c.Commit(object, ownership, batch, func(error) {}) })
	if len(l.waiting) > most {
		l.waiting[0]()
		l.waiting = l.waiting[1:]
	}
}

// The checks of TestPowerLoss must detect injected bugs.
func TestPowerLossCatchesBugs(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("slow")
	}
	type done = func(error)
	bug := map[string]crashRun{
		"syncs ignored":                  {every: 5, writes: 300, skipSync: true},
		"acknowledged before the commit": {every: 1, writes: 300, faults: (&lateCommitter{}).commit},
		"some batches dropped": {
			every: 5, writes: 300,
			faults: func(c host.Committer, object actor.ID, ownership uint64, batch []byte, done done) {
				if batch[len(batch)-1]%8 == 0 {
					batch = (&record.Batch{Object: object}).Append(nil)
				}
				c.Commit(object, ownership, batch, done)
			},
		},
		"committed but reported as rejected": {
			every: 5, writes: 300,
			faults: func(c host.Committer, object actor.ID, ownership uint64, batch []byte, done done) {
				c.Commit(object, ownership, batch, func(err error) {
					if err == nil {
						err = actor.ErrRejected
					}
					done(err)
				})
			},
		},
	}
	for name, run := range bug {
		t.Run(name, func(t *testing.T) {
			if err := run.run(t); err == nil {
				t.Error("the checkers found nothing, want an error")
			}
		})
	}
}

// historyAtCrash combines the client histories recorded just before and just after a disk snapshot.
// A write counts as acknowledged only if it was acknowledged before the snapshot.
func historyAtCrash(before, after []history.Op) []history.Op {
	world := slices.Clone(after)
	for i := range world {
		if i >= len(before) || !before[i].Acknowledged() {
			world[i].Ended, world[i].Number = time.Time{}, 0
		}
	}
	return world
}

// The database is intact after a power loss at any sync. Each acknowledged row exists exactly once,
// and the key-value storage agrees with the rows.
func TestSQLPowerLoss(t *testing.T) {
	t.Parallel()
	if err := powerLossInSQL(t, false); err != nil {
		t.Error(err)
	}
	if powerLossInSQL(t, true) == nil {
		t.Error("ignored syncs not detected")
	}
}

func powerLossInSQL(t *testing.T, skipSync bool) error {
	t.Helper()
	m, disk := newMemNode(t), newCrashDisk()
	var state *store.Store
	m.cfg.Shards, m.cfg.Classes = 1, map[string]actor.Class{"Table": newTable()}
	internalnode.ExtrasOf(&m.cfg.Internal).FS = disk
	internalnode.ExtrasOf(&m.cfg.Internal).Opened = func(_ *cluster.Node, _ *host.Host, s *store.Store) { state = s }
	insert := func(ctx context.Context, call string) error {
		_, err := tryHTTP(ctx, newClient(t, m.dial()), http.MethodPost, m.object("Table", "x")+"/?"+call, "")
		return err
	}
	m.start()
	disk.captureCrashes(1, &history.History{}, skipSync)
	var calls []string
	var acknowledged [][]string // for each crash image, the inserts that were acknowledged before it
	for len(acknowledged) < maxCrashes {
		call := fmt.Sprint(len(calls))
		if err := insert(t.Context(), call); err != nil || len(calls) > maxCrashes {
			t.Fatalf("insert %s = %v after %d syncs, want one for each", call, err, len(acknowledged))
		}
		disk.mu.Lock()
		for len(acknowledged) < len(disk.crashes) {
			acknowledged = append(acknowledged, calls)
		}
		disk.mu.Unlock()
		calls = append(calls, call)
	}
	m.stop()
	for i, c := range disk.crashes {
		internalnode.ExtrasOf(&m.cfg.Internal).FS = c.disk
		m.start()
		_, err := tryHTTP(t.Context(), newClient(t, m.dial()), http.MethodGet, m.object("Table", "x")+"/", "")
		if err == nil {
			_, err = checkTable(state, m.node.Object("Table", "x").ID(), acknowledged[i])
		}
		if err := errors.Join(err, insert(t.Context(), "after"), m.tryStop()); err != nil {
			return fmt.Errorf("power loss at sync %d: %w", i+1, err)
		}
	}
	return nil
}
