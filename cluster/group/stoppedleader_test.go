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

// TestStoppedLeaderGivesUp: an owner whose replica stops hands over at once, and
// does not get the leadership back.
func TestStoppedLeaderGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuorum(t, 3, 3, fault.Set{})
		defer q.close()
		h := batchlist.NewHistory(ErrRefused)
		if err := q.write(h, "before"); err != nil {
			t.Fatal(err)
		}
		at, number := q.owner(-1)
		stopped := q.nodes[at].group.Load()
		q.nodes[at].state.FailWith(errors.New("an entry of a later version"))
		start := time.Now()
		stopped.Propose(number, []byte("unknown"), func(error) {})
		next, _ := q.owner(at)
		if took := time.Since(start); took > raftlib.DefaultHeartbeatTimeout/2 {
			t.Errorf("the next owner came after %v: it was elected because the last one was silent", took)
		}
		if s := stopped.Status(); s.Stopped == nil || s.Ownership != 0 || s.State != "Follower" {
			t.Errorf("status of the stopped replica = %+v", s)
		}
		id := q.nodes[at].id.ServerID()
		start = time.Now()
		if err := q.nodes[next].group.Load().handovers.to(context.Background(), id); err == nil {
			t.Error("handOver to a stopped replica = nil")
		}
		if took := time.Since(start); took > raftlib.DefaultHeartbeatTimeout/2 {
			t.Errorf("handOver to a stopped replica took %v: it has tried to be elected", took)
		}
		// It does not stand for election either: it would have to fall silent as leader.
		q.stop(next)
		for range 10 * raftlib.DefaultHeartbeatTimeout / time.Millisecond {
			if s := stopped.Status(); s.State == "Leader" {
				t.Fatalf("status of the stopped replica without the last owner = %+v", s)
			}
			time.Sleep(time.Millisecond)
		}
	})
}
