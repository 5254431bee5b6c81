package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/placement"
)

// If the owner's state machine stalls, another replica takes over and the overview shows the stall.
// The stalled node still passes the liveness check.
func TestStalledShardFailsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{})
		m.run("b", Network{Join: []string{a.address()}})
		m.run("c", Network{Join: []string{a.address()}})
		m.eventually("three nodes", time.Minute, func() error { return m.settled("a", "b", "c") })
		time.Sleep(5 * time.Second) // let node a apply all pending entries, so that only one shard stalls

		a.state.SlowDown(time.Minute)
		shard, ownership := ownedBy(t, a)
		a.Propose(shard, ownership, []byte("stuck"), func(error) {})
		began := time.Now()
		m.eventually("another owner", 20*time.Second, func() error {
			for _, s := range m.nodes["b"].Overview(t.Context()).Shards {
				if s.Shard == shard && (s.Owner == "" || s.Owner == "a") {
					return fmt.Errorf("shard %d is owned by %q, %s", shard, s.Owner, s.State)
				}
			}
			return nil
		})
		if took := time.Since(began); took < 2*time.Second {
			t.Errorf("another owner after %v, want not before 2 s", took)
		}
		for _, s := range m.nodes["b"].Overview(t.Context()).Shards {
			for _, r := range s.Replicas {
				if want := r.Node == "a" && s.Shard == shard; r.Stalled != want {
					t.Errorf("shard %d: stalled on %s = %v, want %v", s.Shard, r.Node, r.Stalled, want)
				}
			}
			if s.Shard == shard && s.State != ConditionReduced && s.State != ConditionMoving {
				t.Errorf("state of the shard = %s, want %s: it has an owner", s.State, ConditionReduced)
			}
		}
		for _, s := range a.Status().Shards {
			if want := s.Shard == shard; s.Stalled != want {
				t.Errorf("shard %d: stalled = %v, want %v", s.Shard, s.Stalled, want)
			}
		}
		if err := a.CheckLiveness(t.Context()); err != nil {
			t.Errorf("CheckLiveness = %v, want nil", err)
		}
		a.state.SlowDown(0)
	})
}

func ownedBy(t *testing.T, n *clusterNode) (placement.ShardID, uint64) {
	t.Helper()
	for _, s := range n.Status().Shards {
		if s.Ownership != 0 {
			return s.Shard, s.Ownership
		}
	}
	t.Fatal("the node owns no shard")
	return 0, 0
}

func TestLivenessBeforeStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, err := Open(t.Context(), Config{Dir: "/data", Name: "node-1", FS: vfs.NewMem(), Control: control.NewMemoryStore()})
		if err != nil {
			t.Fatal(err)
		}
		if err := n.CheckLiveness(t.Context()); err != nil {
			t.Errorf("CheckLiveness before Start = %v, want nil", err)
		}
		if err := n.Close(); err != nil {
			t.Errorf("Close() = %v", err)
		}
	})
}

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
