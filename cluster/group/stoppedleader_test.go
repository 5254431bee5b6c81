package group

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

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
		// It does not campaign either.
		q.stop(next)
		for range 10 * raftlib.DefaultHeartbeatTimeout / time.Millisecond {
			if s := stopped.Status(); s.State == "Leader" {
				t.Fatalf("status of the stopped replica without the last owner = %+v", s)
			}
			time.Sleep(time.Millisecond)
		}
	})
}
