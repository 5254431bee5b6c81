package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/placement"
)

// A node on the real file system keeps its identity and data across a restart.
func TestNodeRealDisk(t *testing.T) {
	cfg := Config{Dir: t.TempDir() + "/a/b", Name: "node-1", FS: vfs.Default}
	n := startNode(t, cfg)
	clusterID, secret := n.ClusterID(), n.IDSecret()
	if len(clusterID) != 32 || len(secret) != 32 || n.Shards() != placement.DefaultShards || n.Name() != "node-1" ||
		n.Status().StartNumber != 1 {
		t.Fatalf("node = cluster %q, secret of %d bytes, %d shards, name %q, start %d", clusterID, len(secret), n.Shards(),
			n.Name(), n.Status().StartNumber)
	}
	for shard := range placement.ShardID(n.Shards()) {
		for i := range 3 {
			if err := n.write(shard, fmt.Sprint(shard, "-", i)); err != nil {
				t.Fatalf("write %d to shard %d: %v", i, shard, err)
			}
		}
	}
	before, _ := n.Ownership(7)
	n.stop(t)

	cfg.Name = ""            // the node must use its stored name
	cfg.Bootstrap.Shards = 8 // must be ignored, because the cluster already exists
	n = startNode(t, cfg)
	defer n.stop(t)
	if n.ClusterID() != clusterID || !slices.Equal(n.IDSecret(),
		secret) || n.Shards() != placement.DefaultShards || n.Name() != "node-1" || n.Status().StartNumber != 2 {
		t.Fatalf("second start = cluster %q, %d shards, name %q, start %d, want cluster %q and start 2", n.ClusterID(),
			n.Shards(), n.Name(), n.Status().StartNumber, clusterID)
	}
	if after, err := n.Ownership(7); err != nil || after <= before {
		t.Errorf("Ownership(7) after a restart = %d, %v, want more than %d", after, err, before)
	}
	for shard := range placement.ShardID(n.Shards()) {
		want := []string{fmt.Sprint(shard, "-0"), fmt.Sprint(shard, "-1"), fmt.Sprint(shard, "-2")}
		if got, err := n.state.List(uint32(shard)); err != nil || !slices.Equal(got, want) {
			t.Errorf("list(%d) = %q, %v, want %q", shard, got, err, want)
		}
	}
}

// TestNodeInVirtualTime runs a node through a day of virtual time.
func TestNodeInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(vfs.NewMem(), control.NewMemoryStore())
		cfg.Bootstrap.HeartbeatTimeout = time.Minute
		n := startNode(t, cfg)
		defer n.stop(t)
		for hour := range 24 {
			number, err := n.Ownership(1)
			if err != nil {
				t.Fatalf("Ownership(1) in hour %d: %v", hour, err)
			}
			if err := n.writeAs(1, number, fmt.Sprint(hour)); err != nil {
				t.Fatalf("write in hour %d: %v", hour, err)
			}
			if err := n.Confirm(1, number); err != nil {
				t.Fatalf("Confirm in hour %d: %v", hour, err)
			}
			time.Sleep(time.Hour)
		}
		got, err := n.state.List(1)
		if err != nil || len(got) != 24 {
			t.Errorf("list(1) = %d batches, %v, want 24", len(got), err)
		}
	})
}

func TestStartWaitsForNoTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		n := startNode(t, testConfig(vfs.NewMem(), control.NewMemoryStore()))
		defer n.stop(t)
		// Virtual time advances only if startup waits for a timer.
		if took := time.Since(start); took > 0 {
			t.Errorf("start took %v of virtual time, want none", took)
		}
	})
}

func TestManyWriters(t *testing.T) {
	n := startNode(t, testConfig(vfs.NewMem(), control.NewMemoryStore()))
	defer n.stop(t)
	histories := make([]*batchlist.ProposalHistory, n.Shards())
	var running sync.WaitGroup
	for shard := range placement.ShardID(n.Shards()) {
		h := batchlist.NewHistory(group.ErrRejected)
		histories[shard] = h
		running.Go(func() {
			number, err := n.Ownership(shard)
			if err != nil {
				t.Errorf("Ownership(%d): %v", shard, err)
				return
			}
			var responses sync.WaitGroup
			for i := range 2000 {
				batch := fmt.Sprint(shard, "-", i)
				note := h.Record(number, batch)
				responses.Add(1)
				n.Propose(shard, number, []byte(batch), func(err error) { note(err); responses.Done() })
			}
			responses.Wait()
		})
	}
	running.Wait()
	for shard, h := range histories {
		got, err := n.state.List(uint32(shard))
		if err != nil || len(got) != 2000 {
			t.Errorf("list(%d) = %d batches, %v, want 2000", shard, len(got), err)
		}
		if err := h.Check(got); err != nil {
			t.Errorf("shard %d: %v", shard, err)
		}
	}
}

func TestProposeRejections(t *testing.T) {
	n := startNode(t, testConfig(vfs.NewMem(), control.NewMemoryStore()))
	defer n.stop(t)
	number, err := n.Ownership(0)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name      string
		shard     placement.ShardID
		ownership uint64
		batch     []byte
		want      error
	}{
		{"older ownership", 0, number - 1, nil, group.ErrNotOwner},
		{"later ownership", 0, number + 1, nil, group.ErrNotOwner},
		{"no ownership", 0, 0, nil, group.ErrNotOwner},
		{"no such shard", 4, number, nil, group.ErrNotOwner},
		{"no such shard at all", 1 << 31, number, nil, group.ErrNotOwner},
		{"too large", 0, number, make([]byte, group.MaxBatchBytes+1), group.ErrTooLarge},
		{"largest", 0, number, make([]byte, group.MaxBatchBytes), nil},
		{"empty", 0, number, nil, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := n.writeAs(tt.shard, tt.ownership, string(tt.batch))
			if !errors.Is(err, tt.want) {
				t.Errorf("Propose = %v, want %v", err, tt.want)
			}
			if tt.want != nil && !errors.Is(err, group.ErrRejected) {
				t.Errorf("Propose = %v, want an ErrRejected", err)
			}
		})
	}
	if used := n.Status().InFlightBytes; used != 0 {
		t.Errorf("InFlightBytes = %d with nothing in flight", used)
	}
	if got, _ := n.state.List(0); len(got) != 2 {
		t.Errorf("list(0) = %d batches, want the 2 that were not rejected", len(got))
	}
}

func TestConfirm(t *testing.T) {
	n := startNode(t, testConfig(vfs.NewMem(), control.NewMemoryStore()))
	number, err := n.Ownership(2)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Confirm(2, number); err != nil {
		t.Errorf("Confirm(2, %d) = %v", number, err)
	}
	for _, other := range []uint64{0, number - 1, number + 1} {
		if err := n.Confirm(2, other); !errors.Is(err, group.ErrNotOwner) {
			t.Errorf("Confirm(2, %d) = %v, want ErrNotOwner", other, err)
		}
	}
	if err := n.Confirm(99, number); !errors.Is(err, group.ErrNotOwner) {
		t.Errorf("Confirm(99, %d) = %v, want ErrNotOwner", number, err)
	}
	n.stop(t)
	if err := n.Confirm(2, number); !errors.Is(err, group.ErrNotOwner) {
		t.Errorf("Confirm(2, %d) after Close = %v, want ErrNotOwner", number, err)
	}
	if _, err := n.Ownership(2); !errors.Is(err, group.ErrNotOwner) {
		t.Errorf("Ownership(2) after Close = %v, want ErrNotOwner", err)
	}
	if err := n.Close(); !errors.Is(err, ErrClosed) {
		t.Errorf("second Close = %v, want ErrClosed", err)
	}
	if err := n.Start(context.Background(), n.state); !errors.Is(err, ErrClosed) {
		t.Errorf("Start after Close = %v, want ErrClosed", err)
	}
}

// Close under load completes every accepted proposal, and acknowledged ones survive a restart.
func TestCloseCompletesProposals(t *testing.T) {
	fs, control := vfs.NewMem(), control.NewMemoryStore()
	cfg := testConfig(fs, control)
	type change struct {
		shard  placement.ShardID
		number uint64
	}
	var mu sync.Mutex
	var changes []change
	cfg.Events.OwnershipChanged = func(shard placement.ShardID, number uint64) {
		mu.Lock()
		defer mu.Unlock()
		changes = append(changes, change{shard, number})
	}
	n := startNode(t, cfg)
	number, err := n.Ownership(0)
	if err != nil {
		t.Fatal(err)
	}
	h := batchlist.NewHistory(group.ErrRejected)
	stop := make(chan struct{})
	slots := make(chan struct{}, 200) // proposals in flight
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case slots <- struct{}{}:
			}
			note := h.Record(number, fmt.Sprint(i))
			n.Propose(0, number, []byte(fmt.Sprint(i)), func(err error) { note(err); <-slots })
		}
	})
	for i := range 100 {
		if err := n.writeAs(0, number, fmt.Sprint("x", i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	close(stop)
	running.Wait()
	if len(h.Results) != len(h.Proposed) {
		t.Errorf("%d of %d proposals completed after Close", len(h.Results), len(h.Proposed))
	}
	mu.Lock()
	var own []change
	for _, c := range changes {
		if c.shard == 0 {
			own = append(own, c)
		}
	}
	mu.Unlock()
	if want := []change{{0, number}, {0, 0}}; !slices.Equal(own, want) {
		t.Errorf("ownership changes of shard 0 = %v, want %v", own, want)
	}
	n.state.Close(t)
	n = startNode(t, cfg)
	defer n.stop(t)
	got, err := n.state.List(0)
	if err != nil {
		t.Fatal(err)
	}
	got = slices.DeleteFunc(got, func(batch string) bool { return batch[0] == 'x' })
	if err := h.Check(got); err != nil {
		t.Error(err)
	}
}

// The log is compacted when it reaches either the entry limit or the byte limit. A restart then
// loses nothing.
func TestSnapshotsCompactLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(vfs.NewMem(), control.NewMemoryStore())
		cfg.snapshotEntries = 50
		var failed []error
		cfg.Events.SnapshotTaken = func(_ placement.ShardID, _ uint64, _ time.Duration, err error) {
			if err != nil {
				failed = append(failed, err)
			}
		}
		n := startNode(t, cfg)
		var want []string
		for i := range 220 {
			want = append(want, fmt.Sprint(i))
			if err := n.write(0, want[i]); err != nil {
				t.Fatal(err)
			}
		}
		big := make([]byte, 3<<20)
		for range 6 {
			if err := n.write(1, string(big)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		status := n.Status()
		if s := status.Shards[0]; s.SnapshotIndex < 150 || s.FirstIndex != 0 && s.FirstIndex <= s.SnapshotIndex-50 || s.LastIndex < 220 {
			t.Errorf("shard 0 = %+v, want a snapshot after every 50 entries and the log cut behind it", s)
		}
		if s := status.Shards[1]; s.SnapshotIndex <= 1 {
			t.Errorf("shard 1 = %+v, want a snapshot after %d bytes", s, group.SnapshotBytes)
		}
		if s := status.Shards[2]; s.SnapshotIndex != 1 {
			t.Errorf("shard 2 = %+v, want no snapshot of an idle shard", s)
		}
		if len(failed) > 0 {
			t.Errorf("snapshots failed: %v", failed)
		}
		n.stop(t)
		n = startNode(t, cfg)
		defer n.stop(t)
		if err := n.write(0, "more"); err != nil {
			t.Fatal(err)
		}
		if got, err := n.state.List(0); err != nil || !slices.Equal(got, append(want, "more")) {
			t.Errorf("list(0) after a restart = %d batches, %v, want %d", len(got), err, len(want)+1)
		}
	})
}

// A state machine error stops only the affected shard, and the write has an unknown outcome. The
// entry is applied after a restart.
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
		responses := make(chan error, 10)
		for range 3 {
			n.Propose(0, number, big, func(err error) { responses <- err })
		}
		if err := n.writeAs(0, number, string(big)); !errors.Is(err, group.ErrOverloaded) || !errors.Is(err, group.ErrRejected) {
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
			if err := <-responses; err != nil {
				t.Errorf("held write = %v", err)
			}
		}
		if err := n.writeAs(0, number, string(big)); err != nil {
			t.Errorf("write after the disk recovers = %v", err)
		}
		if used := n.Status().InFlightBytes; used != 0 {
			t.Errorf("InFlightBytes = %d at the end", used)
		}
	})
}

func TestStartEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{})
		seed := Network{Join: []string{a.address()}}
		b := m.run("b", seed)
		first := b.StartID()
		if a.StartID() == first || first>>63 != 0 {
			t.Fatalf("StartID = %#x and %#x, want two numbers of 63 bits", a.StartID(), first)
		}
		over := func(id uint64, want bool, when string) {
			t.Helper()
			if got := a.StartEnded(id); got != want {
				t.Errorf("%s: StartOver(%#x) = %v, want %v", when, id, got, want)
			}
		}
		over(first, false, "while it runs")
		over(a.StartID(), false, "its own")
		over(a.StartID()-1, true, "its own earlier one")
		over(a.Node.control.Table().NextReplica<<startBits|1, false, "of a node that is not in the table yet")
		over(1<<1, true, "of a replica number that no node has")

		b.halt()
		time.Sleep(10 * time.Second)
		over(first, false, "dead for 10 s")
		b = m.run("b", seed)
		time.Sleep(5 * time.Second)
		over(first, true, "after its next start")
		over(b.StartID(), false, "the next start")
		second := b.StartID()
		b.halt()
		time.Sleep(gossip.StartExpiry + 20*time.Second)
		over(second, true, "dead for long")
	})
}
