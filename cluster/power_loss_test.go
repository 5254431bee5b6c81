package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/testdisk"
	"github.com/holdfast-dev/holdfast/placement"
)

// crashRun is a node on a crashable file system with one client for each shard.
type crashRun struct {
	cfg       Config
	fs        *testdisk.CrashFS
	histories []*batchlist.ProposalHistory
	round     int
}

// crashPoint holds the client histories at the time of a crash.
type crashPoint struct {
	histories []*batchlist.ProposalHistory
}

func newCrashRun(seed int64, f fault.Set) *crashRun {
	r := &crashRun{fs: testdisk.NewCrashFS(vfs.NewCrashableMem(), seed)}
	r.cfg = testConfig(r.fs, control.NewMemoryStore())
	r.cfg.snapshotEntries = 10 // so that a run takes many snapshots
	r.cfg.faults = f
	for range r.cfg.Bootstrap.Shards {
		r.histories = append(r.histories, batchlist.NewHistory(group.ErrRejected))
	}
	return r
}

// load starts the node, runs the clients and stops the node. At each sync it captures a crash image
// with probability 1/every.
func (r *crashRun) load(t *testing.T, batches, every, limit int) {
	t.Helper()
	r.fs.CrashAt(every, limit,
		func() any {
			point := crashPoint{}
			for _, h := range r.histories {
				point.histories = append(point.histories, h.Copy())
			}
			return point
		},
		func() any {
			// Clone the control store after the disk image is taken. If the clone were older than
			// the image, the restarted node would report data loss.
			control, err := cloneControl(r.cfg.Control)
			if err != nil {
				panic(err)
			}
			return control
		})
	n := startNode(t, r.cfg)
	r.round++
	var running sync.WaitGroup
	for shard := range placement.ShardID(n.Shards()) {
		running.Go(func() { r.client(n, shard, batches) })
	}
	running.Wait()
	n.stop(t)
}

func (r *crashRun) client(n *testNode, shard placement.ShardID, batches int) {
	slots := make(chan struct{}, 8)
	for i := range batches {
		number, err := n.Ownership(shard)
		if err != nil {
			continue // the next ownership epoch has not started yet
		}
		slots <- struct{}{}
		batch := fmt.Sprintf("%d/%d/%d/%s", r.round, shard, i, strings.Repeat("x", i%300))
		note := r.histories[shard].Record(number, batch)
		n.Propose(shard, number, []byte(batch), func(err error) { note(err); <-slots })
	}
	for range cap(slots) {
		slots <- struct{}{}
	}
}

// recoverFrom starts a node on a crash image, checks each shard against its client's history, and
// returns a run that continues from there.
func (r *crashRun) recoverFrom(t *testing.T, p testdisk.CrashImage, seed int64) (*crashRun, error) {
	t.Helper()
	point := p.Before.(crashPoint)
	next := &crashRun{fs: testdisk.NewCrashFS(p.Disk, seed), histories: point.histories, round: r.round, cfg: r.cfg}
	next.cfg.FS, next.cfg.Control = next.fs, p.After.(*control.MemoryStore)
	n, err := tryStart(t, next.cfg)
	if err != nil {
		return nil, fmt.Errorf("start after the crash: %w", err)
	}
	defer n.stop(t)
	// The state may include batches that were proposed after the history was copied but before the
	// crash. Take the list of proposals from the final history, which includes them.
	for shard, h := range point.histories {
		state, err := n.state.List(uint32(shard))
		if err != nil {
			return nil, err
		}
		known := h.Copy()
		known.Proposed = r.histories[shard].Copy().Proposed
		if err := known.Check(state); err != nil {
			return nil, fmt.Errorf("shard %d: %w", shard, err)
		}
		h.Proposed = known.Proposed
	}
	return next, nil
}

// Acknowledged proposals survive repeated power losses, exactly once and in order.
func TestPowerLoss(t *testing.T) {
	points := 60
	if testing.Short() {
		points = 12
	}
	first := newCrashRun(1, fault.Set{})
	first.load(t, 400, 2, points)
	crashes := first.fs.Images()
	if len(crashes) < points/4 { // how many syncs a run takes is up to the scheduler
		t.Fatalf("%d crash points in the first run, want at least %d", len(crashes), points/4)
	}
	for i, p := range crashes {
		next, err := first.recoverFrom(t, p, int64(i))
		if err != nil {
			t.Errorf("crash point %d: %v", i, err)
			continue
		}
		if i%4 != 0 {
			continue
		}
		next.load(t, 100, 10, 3)
		for j, p := range next.fs.Images() {
			if _, err := next.recoverFrom(t, p, int64(100*i+j)); err != nil {
				t.Errorf("crash point %d, then %d: %v", i, j, err)
			}
		}
	}
}

// Power fails at every sync of the first start.
func TestPowerLossDuringBootstrap(t *testing.T) {
	first := newCrashRun(3, fault.Set{})
	first.load(t, 1, 1, 1000)
	crashes := first.fs.Images()
	if len(crashes) < 20 {
		t.Fatalf("%d crash points in the first start, want at least 20", len(crashes))
	}
	for i, p := range crashes {
		if _, err := first.recoverFrom(t, p, int64(i)); err != nil {
			t.Errorf("crash point %d: %v", i, err)
		}
	}
}

// The checks of TestPowerLoss must detect injected durability bugs.
func TestPowerLossCatchesBugs(t *testing.T) {
	requireFaults(t)
	if testing.Short() {
		t.Skip("slow")
	}
	for _, tt := range []struct {
		name   string
		faults fault.Set
		want   func(error) bool
	}{
		{"acknowledge before the sync", fault.Of(fault.AckBeforeSync), func(err error) bool {
			return errors.Is(err, codec.ErrDataLoss) || strings.Contains(err.Error(), "acknowledged and is missing")
		}},
		{"snapshot without sync of the state", fault.Of(fault.SnapshotNoSync), func(err error) bool {
			return errors.Is(err, codec.ErrDataLoss)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			run := newCrashRun(2, tt.faults)
			run.load(t, 400, 1, 300)
			for i, p := range run.fs.Images() {
				_, err := run.recoverFrom(t, p, int64(i))
				if err == nil {
					continue
				}
				if !tt.want(err) {
					t.Errorf("crash point %d: unexpected error %v", i, err)
				}
				return
			}
			t.Error("no crash point showed the fault")
		})
	}
}

func cloneControl(from control.Store) (*control.MemoryStore, error) {
	to := control.NewMemoryStore()
	first, err := from.FirstIndex()
	if err != nil {
		return nil, err
	}
	last, err := from.LastIndex()
	if err != nil {
		return nil, err
	}
	for i := first; i > 0 && i <= last; i++ {
		var l raft.Log
		if err := from.GetLog(i, &l); err != nil {
			return nil, err
		}
		if err := to.StoreLog(&l); err != nil {
			return nil, err
		}
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		value, err := from.GetUint64([]byte(key))
		if err != nil {
			return nil, err
		}
		if err := to.SetUint64([]byte(key), value); err != nil {
			return nil, err
		}
	}
	if value, err := from.Get([]byte("LastVoteCand")); err == nil {
		return to, to.Set([]byte("LastVoteCand"), value)
	}
	return to, nil
}
