package cluster

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// A state machine error stops only its shard, with an unknown outcome. The entry is applied after a
// restart.
func TestStateMachineFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(vfs.NewMem(), control.NewMemoryStore())
		var mu sync.Mutex
		var stopped []placement.ShardID
		cfg.Events.ReplicaStopped = func(shard placement.ShardID, _ error) {
			mu.Lock()
			defer mu.Unlock()
			stopped = append(stopped, shard)
		}
		n := startNode(t, cfg)
		if err := n.write(1, "before"); err != nil {
			t.Fatal(err)
		}
		broken := errors.New("state is broken")
		n.state.FailWith(broken)
		if err := n.write(1, "during"); !errors.Is(err, group.ErrUnknown) || !errors.Is(err, broken) {
			t.Errorf("write to a failing state = %v, want ErrUnknown with the cause", err)
		}
		n.state.FailWith(nil)
		synctest.Wait()
		if _, err := n.Ownership(1); !errors.Is(err, group.ErrNotOwner) {
			t.Errorf("Ownership of a stopped shard = %v, want ErrNotOwner", err)
		}
		if err := n.Status().Shards[1].Stopped; !errors.Is(err, broken) {
			t.Errorf("Status: Stopped = %v, want the cause", err)
		}
		if err := n.write(2, "other"); err != nil {
			t.Errorf("write to another shard = %v", err)
		}
		mu.Lock()
		if !slices.Equal(stopped, []placement.ShardID{1}) {
			t.Errorf("ReplicaStopped for %v, want shard 1 once", stopped)
		}
		mu.Unlock()
		n.stop(t)

		n = startNode(t, cfg)
		defer n.stop(t)
		if got, err := n.state.List(1); err != nil || !slices.Equal(got, []string{"before", "during"}) {
			t.Errorf("list after a restart = %q, %v: the entry was in the log", got, err)
		}
	})
}

func TestInFlightLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(vfs.NewMem(), control.NewMemoryStore())
		cfg.Limits.InFlightBytes = 21 << 20
		hold := make(chan struct{})
		cfg.Events.LogStored = func(_, bytes int, _ time.Duration) {
			if bytes > 1<<20 {
				<-hold // simulate a hung disk
			}
		}
		n := startNode(t, cfg)
		defer n.stop(t)
		number, err := n.Ownership(0)
		if err != nil {
			t.Fatal(err)
		}
		big := make([]byte, 5<<20)
		answers := make(chan error, 10)
		for range 3 {
			n.Propose(0, number, big, func(err error) { answers <- err })
		}
		if err := n.writeAs(0, number, string(big)); !errors.Is(err, group.ErrOverloaded) || !errors.Is(err, group.ErrRefused) {
			t.Errorf("write beyond the shard's bytes in flight = %v, want ErrOverloaded", err)
		}
		if got := n.Status().Shards[0].InFlightBytes; got != 15<<20 {
			t.Errorf("InFlightBytes = %d, want %d", got, 15<<20)
		}
		if err := n.write(1, "other shard"); err != nil {
			t.Errorf("write to another shard = %v", err)
		}
		if err := n.write(1, string(make([]byte, 7<<20))); !errors.Is(err, group.ErrOverloaded) {
			t.Errorf("write beyond the node's bytes = %v, want ErrOverloaded", err)
		}
		close(hold)
		for range 3 {
			if err := <-answers; err != nil {
				t.Errorf("held write = %v", err)
			}
		}
		if err := n.writeAs(0, number, string(big)); err != nil {
			t.Errorf("write after the disk goes on = %v", err)
		}
		if used := n.Status().InFlightBytes; used != 0 {
			t.Errorf("InFlightBytes = %d at the end", used)
		}
	})
}
