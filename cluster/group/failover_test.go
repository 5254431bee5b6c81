package group

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
)

// Handovers under load reach the chosen replica, with a short pause and no unknown outcomes.
func TestQuorumHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		time.Sleep(2 * time.Second)
		h := batchlist.NewHistory(ErrRejected)
		var longest atomic.Int64
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			last := time.Now()
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				if err := q.write(h, fmt.Sprint(i)); err != nil {
					t.Errorf("write %d = %v, want it committed or rejected", i, err)
				}
				longest.Store(max(longest.Load(), int64(time.Since(last))))
				last = time.Now()
				time.Sleep(time.Millisecond)
			}
		}()
		for round := range 9 {
			at, before := q.owner(-1)
			to := (at + 1 + round%2) % 3
			if err := q.nodes[at].group.Load().handovers.toReplica(context.Background(), q.nodes[to].id.ServerID()); err != nil {
				t.Errorf("round %d: handOver = %v", round, err)
				continue
			}
			now, epoch := q.owner(-1)
			if now != to || epoch <= before {
				t.Errorf("round %d: owner = node %d with %d, want node %d with more than %d", round, now, epoch, to, before)
			}
			time.Sleep(200 * time.Millisecond)
		}
		if err := q.nodes[(first(q.owner(-1))+1)%3].group.Load().handovers.toReplica(context.Background(), ""); !errors.Is(err, ErrNotOwner) {
			t.Errorf("handOver at a follower = %v, want ErrNotOwner", err)
		}
		close(stop)
		<-stopped
		if pause := time.Duration(longest.Load()); pause > 150*time.Millisecond {
			t.Errorf("longest pause of a writer = %v, want at most 150 ms", pause)
		}
		if err := h.Check(q.settled()); err != nil {
			t.Error(err)
		}
	})
}

func first[A, B any](a A, _ B) A { return a }

// A handover to an unreachable node leaves the owner in place. A failed transfer starts a new epoch
// in the same term. An owner that has given up its lease proves ownership by committing log
// entries. A second handover then succeeds.
func TestQuorumHandOverFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		time.Sleep(2 * time.Second)
		at, before := q.owner(-1)
		g, to := q.nodes[at].group.Load(), q.nodes[(at+1)%3]
		term := g.raft.CurrentTerm()
		q.net.Isolate(to.id.Node, true)
		if err := g.handovers.toReplica(context.Background(), to.id.ServerID()); err == nil {
			t.Fatal("handOver to a node that cannot be reached = nil")
		}
		if epoch, err := g.Ownership(); err != nil || epoch != before || g.Confirm(epoch) != nil {
			t.Errorf("ownership without a successor = %d, %v, want %d, with a lease", epoch, err, before)
		}
		lost := &handoverRequest{to: to.id.ServerID(), epoch: before, result: make(chan error, 1)} // the successor fails after its check
		g.handovers.requests <- lost
		if err := <-lost.result; err == nil {
			t.Fatal("transfer to a node that cannot be reached = nil")
		}
		time.Sleep(100 * time.Millisecond)
		epoch, err := g.Ownership()
		if err != nil || epoch <= before || g.raft.CurrentTerm() != term {
			t.Fatalf("ownership = %d, %v in term %d, want a new one in term %d", epoch, err, g.raft.CurrentTerm(), term)
		}
		if err := g.Confirm(epoch); err != nil {
			t.Errorf("confirm after a transfer for which there was no ticket = %v, want the lease to go on", err)
		}
		g.lead.transport.EndLease(term) // simulate a transfer whose TimeoutNow request was lost
		if err := g.Confirm(epoch); !errors.Is(err, ErrNotOwner) {
			t.Errorf("confirm in a term without lease = %v, want ErrNotOwner", err)
		}
		applied := g.fsm.position.Load()
		var proving sync.WaitGroup
		for range 100 {
			proving.Add(1)
			g.Prove(epoch, func(err error) {
				defer proving.Done()
				if err != nil {
					t.Errorf("prove = %v", err)
				}
			})
		}
		proving.Wait()
		if entries := g.fsm.position.Load() - applied; entries == 0 || entries > maxInflight+1 {
			t.Errorf("100 proofs took %d entries, want 1 to %d", entries, maxInflight+1)
		}
		if list, err := q.nodes[at].state.List(0); err != nil || len(list) != 0 {
			t.Errorf("state after proofs = %q, %v, want nothing", list, err)
		}
		q.net.Isolate(to.id.Node, false)
		time.Sleep(time.Second)
		if err := g.handovers.toReplica(context.Background(), to.id.ServerID()); err != nil {
			t.Errorf("handOver to a node that is back = %v", err)
		}
		now, _ := q.owner(-1)
		if now != (at+1)%3 {
			t.Errorf("owner = node %d, want %d", now, (at+1)%3)
		}
		// A partitioned owner cannot prove ownership: it has no lease and cannot commit an entry.
		g = q.nodes[now].group.Load()
		epoch, err = g.Ownership()
		if err != nil {
			t.Fatal(err)
		}
		q.net.Isolate(q.nodes[now].id.Node, true)
		time.Sleep(raftnet.LeaseTenths * raftlib.DefaultHeartbeatTimeout / 10)
		result := make(chan error, 1)
		g.Prove(epoch, func(err error) { result <- err })
		if err := <-result; err == nil {
			t.Error("prove of an owner that was cut off = nil")
		}
	})
}

// Another replica takes over when the owner's log writes hang.
func TestQuorumStalledLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		time.Sleep(2 * time.Second)
		at, epoch := q.owner(-1)
		n := q.nodes[at]
		resume := n.db.SimulateStall() // as if a sync did not return
		n.group.Load().Propose(epoch, []byte("on the way"), func(error) {})
		began := time.Now()
		other, _ := q.owner(at)
		if took := time.Since(began); took < raftlog.StallLimit || took > 2*time.Second {
			t.Errorf("node %d took over after %v, want %v to 2 s", other, took, raftlog.StallLimit)
		}
		if err := n.group.Load().Confirm(epoch); err == nil {
			t.Error("confirm at the node whose log is stalled = nil")
		}
		resume()
		h := batchlist.NewHistory(ErrRejected)
		if err := q.write(h, "goes on"); err != nil {
			t.Error(err)
		}
		q.settled()
	})
}

// Another replica takes over when the owner's state machine hangs.
func TestQuorumStalledState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		time.Sleep(2 * time.Second)
		at, epoch := q.owner(-1)
		q.nodes[at].state.SlowDown(6 * time.Second)
		q.nodes[at].group.Load().Propose(epoch, []byte("hangs"), func(error) {})
		began := time.Now()
		q.owner(at)
		if took := time.Since(began); took < applyStall || took > applyStall+2*time.Second {
			t.Errorf("another node took over after %v, want %v to %v", took, applyStall, applyStall+2*time.Second)
		}
		q.nodes[at].state.SlowDown(0)
		q.settled()
	})
}

// Another replica takes over when the owner's state machine fails.
func TestQuorumStoppedReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		time.Sleep(2 * time.Second)
		at, epoch := q.owner(-1)
		q.nodes[at].state.FailWith(errorfs.ErrInjected)
		q.nodes[at].group.Load().Propose(epoch, []byte("fails"), func(error) {})
		began := time.Now()
		q.owner(at)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("another node took over after %v, want at most 2 s", took)
		}
	})
}

// crash restarts a node without its unsynced data.
func (q *testShard) crash(i int, random *rand.Rand) {
	q.t.Helper()
	n := q.nodes[i]
	after := n.fs.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{})
	q.net.Isolate(n.id.Node, true)
	q.stop(i)
	n.fs = after
	q.net.Isolate(n.id.Node, false)
	time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
	q.run(i, q.configuration(len(q.nodes)))
}

// Nodes repeatedly lose power under load, while logs are truncated and snapshots installed.
func TestQuorumPowerLoss(t *testing.T) {
	for seed := range seedCount(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { quorumPowerLoss(t, seed, fault.Set{}) })
		})
	}
}

func quorumPowerLoss(t *testing.T, seed uint64, f fault.Set) {
	t.Helper()
	q := startShard(t, 3, 3, f)
	defer q.close()
	q.snapshotEntries = 70
	random := rand.New(rand.NewPCG(seed, 77))
	h := batchlist.NewHistory(ErrRejected)
	stop, stopped := make(chan struct{}), make(chan struct{})
	// This channel is a lock that stops the writer from proposing while nodes restart. It is not a
	// mutex, because virtual time does not advance while a goroutine waits for a mutex.
	turn := make(chan struct{}, 1)
	go func() {
		defer close(stopped)
		ticker := time.NewTicker(2 * time.Millisecond)
		defer ticker.Stop()
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-ticker.C:
			}
			turn <- struct{}{}
			for at, n := range q.nodes {
				if epoch, err := n.group.Load().Ownership(); err == nil {
					name := fmt.Sprint("batch ", i, " at ", at)
					n.group.Load().Propose(epoch, []byte(name), h.Record(epoch, name))
				}
			}
			<-turn
		}
	}()
	for range 12 {
		time.Sleep(time.Duration(200+random.IntN(1500)) * time.Millisecond)
		victims := random.Perm(3)[:1+random.IntN(3)]
		turn <- struct{}{}
		for _, i := range victims {
			q.crash(i, random)
		}
		<-turn
	}
	time.Sleep(3 * time.Second)
	close(stop)
	<-stopped
	time.Sleep(time.Second)
	list := q.settled()
	if err := checkUnordered(h, list); err != nil {
		t.Error(err)
	}
	if len(list) < 100 {
		t.Errorf("%d batches were committed, so little was tested", len(list))
	}
	q.owner(-1)
}

// A stopped replica transfers leadership immediately and never regains it.
func TestStoppedLeaderResigns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		h := batchlist.NewHistory(ErrRejected)
		if err := q.write(h, "before"); err != nil {
			t.Fatal(err)
		}
		at, epoch := q.owner(-1)
		stopped := q.nodes[at].group.Load()
		q.nodes[at].state.FailWith(errors.New("an entry of a later version"))
		start := time.Now()
		stopped.Propose(epoch, []byte("unknown"), func(error) {})
		next, _ := q.owner(at)
		if took := time.Since(start); took > raftlib.DefaultHeartbeatTimeout/2 {
			t.Errorf("failover took %v, so it was a timeout and not a transfer", took)
		}
		if s := stopped.Status(); s.Stopped == nil || s.Ownership != 0 || s.State != "Follower" {
			t.Errorf("status of the stopped replica = %+v", s)
		}
		id := q.nodes[at].id.ServerID()
		start = time.Now()
		if err := q.nodes[next].group.Load().handovers.toReplica(context.Background(), id); err == nil {
			t.Error("handOver to a stopped replica = nil")
		}
		if took := time.Since(start); took > raftlib.DefaultHeartbeatTimeout/2 {
			t.Errorf("handOver to a stopped replica took %v: it has tried to be elected", took)
		}
		// The stopped replica does not start an election either.
		q.stop(next)
		for range 10 * raftlib.DefaultHeartbeatTimeout / time.Millisecond {
			if s := stopped.Status(); s.State == "Leader" {
				t.Fatalf("status of the stopped replica without the last owner = %+v", s)
			}
			time.Sleep(time.Millisecond)
		}
	})
}
