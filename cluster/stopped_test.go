package cluster

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/raftlog"
	"github.com/holdfast-dev/holdfast/placement"
)

// errorRecorder is a slog.Handler that records error messages.
type errorRecorder struct {
	slog.Handler

	mu     sync.Mutex // guards the following field
	errors []string
}

func (c *errorRecorder) Enabled(context.Context, slog.Level) bool { return true }

func (c *errorRecorder) Handle(_ context.Context, r slog.Record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Level >= slog.LevelError {
		c.errors = append(c.errors, r.Message)
	}
	return nil
}

func (c *errorRecorder) WithAttrs([]slog.Attr) slog.Handler { return c }

// A replica that stops on an unsupported entry appears in Status, is logged once, and does not
// affect other shards.
func TestStoppedReplicaIsVisible(t *testing.T) {
	fs, control := vfs.NewMem(), control.NewMemoryStore()
	log := &errorRecorder{Handler: slog.DiscardHandler}
	cfg := testConfig(fs, control)
	cfg.Log = slog.New(log)
	var events int
	cfg.Events.ReplicaStopped = func(placement.ShardID, error) { events++ }
	n := startNode(t, cfg)
	defer n.stop(t)
	n.state.FailWith(codec.ErrUnknownVersion)
	if err := n.write(1, "unknown"); !errors.Is(err, codec.ErrUnknownVersion) {
		t.Errorf("write that the state does not know = %v, want ErrUnknownVersion", err)
	}
	n.state.FailWith(nil)
	if err := n.write(1, "more"); !errors.Is(err, group.ErrNotOwner) {
		t.Errorf("write to the stopped shard = %v, want ErrNotOwner", err)
	}
	if err := n.write(2, "more"); err != nil {
		t.Errorf("write to another shard = %v", err)
	}
	for _, s := range n.Status().Shards {
		if (s.Shard == 1) != errors.Is(s.Stopped, codec.ErrUnknownVersion) {
			t.Errorf("shard %d stopped by %v", s.Shard, s.Stopped)
		}
	}
	log.mu.Lock()
	defer log.mu.Unlock()
	if got := strings.Join(log.errors, ", "); events != 1 || len(log.errors) != 1 {
		t.Errorf("%d events and errors %q, want one of each", events, got)
	}
}

// State without a log may be the last copy of acknowledged writes. Startup fails and keeps it.
func TestStateWithoutLog(t *testing.T) {
	fs, control := vfs.NewMem(), control.NewMemoryStore()
	n := startNode(t, testConfig(fs, control))
	if err := n.write(2, "kept"); err != nil {
		t.Fatal(err)
	}
	number := n.replicas.get(2).ID().Number
	n.stop(t)
	dropLog(t, fs, n, number)
	for range 2 { // the first attempt must not have changed anything
		if again, err := tryStart(t, testConfig(fs, control)); !errors.Is(err, codec.ErrDataLoss) {
			if err == nil {
				again.stop(t)
			}
			t.Fatalf("start with a state that has no log = %v, want ErrDataLoss", err)
		}
	}
	state := batchlist.Open(t, fs, n.StateDir())
	defer state.Close(t)
	if got, err := state.List(2); err != nil || len(got) != 1 || got[0] != "kept" {
		t.Errorf("the state has %q, %v, want what was acknowledged", got, err)
	}
}

// dropLog deletes the log of a replica of shard 2 on a stopped node.
func dropLog(t *testing.T, fs vfs.FS, n *testNode, number uint64) {
	t.Helper()
	db, err := raftlog.Open(raftlog.Config{
		FS: fs, Path: n.dir.Join(datadir.LogDir), Directory: n.dir.ID(), Log: n.cfg.Log, Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Drop(2, number), db.Close()); err != nil {
		t.Fatal(err)
	}
}

// If other replicas are intact, one that lost its log is replaced before its state is deleted.
func TestLostLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		load := m.startLoad(m.up()...)
		time.Sleep(5 * time.Second)
		b := m.nodes["b"]
		load.remove(b)
		number := b.replicas.get(2).ID().Number
		was := b.testNode
		b.halt()
		dropLog(t, b.fs, was, number)
		m.run("b", m.join())
		load.add(b)
		m.eventually("b has another replica", 2*time.Minute, func() error {
			if g := b.replicas.get(2); g == nil || g.ID().Number == number {
				return errors.New("b has no new replica of shard 2")
			}
			return m.settled("a", "b", "c")
		})
		load.stopAndCheck(true)
	})
}
