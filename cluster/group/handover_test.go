package group

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/placement"
)

// A handover succeeds if another replica becomes leader, even when the response is lost.
func TestHandoverWithLostResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		at, _ := q.owner(-1)
		g, lost := q.nodes[at].group.Load(), errors.New("the response is lost")
		term := g.raft.CurrentTerm()
		if err := g.handovers.outcome(term, lost); !errors.Is(err, lost) {
			t.Errorf("outcome while this replica leads in the term = %v, want the error", err)
		}
		next := q.nodes[(at+1)%3]
		if err := g.handovers.toReplica(context.Background(), next.id.ServerID()); err != nil {
			t.Fatal(err)
		}
		q.owner(at)
		if err := g.handovers.outcome(term, lost); err != nil {
			t.Errorf("outcome after another was elected = %v", err)
		}
		if err := next.group.Load().handovers.toReplica(context.Background(), g.me.ServerID()); err != nil {
			t.Fatal(err)
		}
		if now, _ := q.owner((at + 1) % 3); now != at {
			t.Fatalf("owner = node %d, want %d", now, at)
		}
		if err := g.handovers.outcome(term, lost); err != nil {
			t.Errorf("outcome when it leads again in a later term = %v", err)
		}
	})
}

// Of two concurrent handovers, one succeeds and the other finds that the shard has moved.
func TestConcurrentHandovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		at, _ := q.owner(-1)
		g, next := q.nodes[at].group.Load(), q.nodes[(at+1)%3]
		g.events.DrainShard = func(context.Context, placement.ShardID) { time.Sleep(500 * time.Millisecond) }
		move, drain := make(chan error, 1), make(chan error, 1)
		began := time.Now()
		go func() { move <- g.handovers.toReplica(t.Context(), next.id.ServerID()) }()
		synctest.Wait()
		go func() { drain <- g.HandOverToAny(t.Context()) }()
		if err := <-move; err != nil {
			t.Errorf("the first handover = %v", err)
		}
		if err := <-drain; err != nil {
			t.Errorf("handover of a shard that was already handed over = %v, want no error", err)
		}
		if err := g.handovers.toReplica(t.Context(), ""); !errors.Is(err, ErrNotOwner) {
			t.Errorf("a handover by a replica that is no owner = %v, want ErrNotOwner", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("they took %v", took)
		}
		if now, _ := q.owner(at); now != (at+1)%3 {
			t.Errorf("owner = node %d, want %d", now, (at+1)%3)
		}
	})
}

// Objects get time to drain even if the timeout of a transfer is longer than the whole handover.
func TestDrainTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct{ heartbeat, whole, want time.Duration }{
			{500 * time.Millisecond, time.Minute, maxDrainTime},
			{500 * time.Millisecond, 10 * time.Second, 7500 * time.Millisecond},
			{2 * time.Second, 10 * time.Second, 5 * time.Second},
			{30 * time.Second, 10 * time.Second, 5 * time.Second},
		} {
			whole, cancel := context.WithTimeout(t.Context(), test.whole)
			drain, cancelDrain := (&handoverManager{timeout: test.heartbeat}).drainContext(whole)
			if end, _ := drain.Deadline(); time.Until(end) != test.want {
				t.Errorf("heartbeat timeout %v: a handover of %v drains for %v, want %v", test.heartbeat, test.whole, time.Until(end), test.want)
			}
			cancelDrain()
			cancel()
		}
	})
}

// A handover prepared in one epoch fails instead of ending the next epoch.
func TestHandoverOfStaleEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		at, before := q.owner(-1)
		g := q.nodes[at].group.Load()
		over := 0
		g.events.HandoverDone = func(placement.ShardID) { over++ }
		g.events.DrainShard = func(ctx context.Context, _ placement.ShardID) {
			lost := &handoverRequest{to: "n9/0900000000000000/9", epoch: before, result: make(chan error, 1)}
			g.handovers.requests <- lost
			if err := <-lost.result; err == nil {
				t.Error("transfer to an unknown replica = nil")
			}
			for now, err := g.Ownership(); err != nil || now == before; now, err = g.Ownership() {
				time.Sleep(time.Millisecond)
			}
		}
		if err := g.handovers.toReplica(t.Context(), q.nodes[(at+1)%3].id.ServerID()); !errors.Is(err, ErrNotOwner) {
			t.Errorf("handover of an earlier ownership = %v, want ErrNotOwner", err)
		}
		if now, err := g.Ownership(); err != nil || now <= before || over != 1 {
			t.Errorf("ownership = %d, %v, HandoverDone called %d times; want more than %d, and once", now, err, over, before)
		}
	})
}

// If leadership is lost during the drain, the handover fails without waiting for its deadline.
func TestHandoverAfterLostLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		at, before := q.owner(-1)
		g, next := q.nodes[at].group.Load(), q.nodes[(at+1)%3].id
		g.events.DrainShard = func(context.Context, placement.ShardID) {
			other := &handoverRequest{to: next.ServerID(), epoch: before, result: make(chan error, 1)}
			g.handovers.requests <- other
			if err := <-other.result; err != nil {
				t.Error(err)
			}
			q.owner(at)
		}
		began := time.Now()
		if err := g.handovers.toReplica(t.Context(), next.ServerID()); !errors.Is(err, ErrNotOwner) {
			t.Errorf("handover by a replica that is no owner any more = %v, want ErrNotOwner", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// The ownership epoch continues if a handover is aborted, either by a failed successor or by the
// caller's deadline.
func TestAbortedHandoverKeepsEpoch(t *testing.T) {
	for _, name := range []string{"the next owner is lost", "the time is over"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := startShard(t, 3, 3, fault.Set{})
				defer q.close()
				at, before := q.owner(-1)
				g, next := q.nodes[at].group.Load(), q.nodes[(at+1)%3]
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				over := 0
				g.events.HandoverDone = func(placement.ShardID) { over++ }
				g.events.DrainShard = func(context.Context, placement.ShardID) {
					if name == "the time is over" {
						cancel()
						return
					}
					q.net.Isolate(next.id.Node, true)
					time.Sleep(400 * time.Millisecond)
				}
				if err := g.handovers.toReplica(ctx, next.id.ServerID()); err == nil || errors.Is(err, ErrNotOwner) {
					t.Errorf("handover = %v, want an error", err)
				}
				if now, err := g.Ownership(); err != nil || now != before || over != 1 {
					t.Errorf("ownership = %d, %v, HandoverDone called %d times, want %d, once", now, err, over, before)
				}
			})
		})
	}
}

// Batches proposed in BeforeHandover are committed before the epoch ends.
func TestBeforeHandoverCanPropose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		at, _ := q.owner(-1)
		g := q.nodes[at].group.Load()
		epoch, err := g.Ownership()
		if err != nil {
			t.Fatal(err)
		}
		outcome := make(chan error, 1)
		g.events.BeforeHandover = func(shard placement.ShardID) {
			g.Propose(epoch, []byte("last"), func(err error) { outcome <- err })
		}
		if err := g.handovers.toReplica(context.Background(), q.nodes[(at+1)%3].id.ServerID()); err != nil {
			t.Fatal(err)
		}
		if err := <-outcome; err != nil {
			t.Errorf("proposal before the handover = %v, want it applied", err)
		}
	})
}
