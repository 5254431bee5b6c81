package health

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
)

// overviewWithLags returns a cluster overview as seen by node "me". It has one shard for each entry
// of lags. A lag of -1 means that the shard's owner is unknown.
func overviewWithLags(applied uint64, lags ...int64) cluster.Overview {
	o := cluster.Overview{SeenBy: "me"}
	for i, lag := range lags {
		mine := cluster.ReplicaOverview{Node: "me", Number: uint64(i + 1), Role: cluster.RoleVoter, Applied: &applied}
		if lag >= 0 {
			behind := uint64(lag)
			mine.Lag = &behind
		}
		other := cluster.ReplicaOverview{Node: "other", Number: uint64(i + 100), Role: cluster.RoleVoter}
		o.Shards = append(o.Shards, cluster.ShardOverview{Shard: placement.ShardID(i), Replicas: []cluster.ReplicaOverview{other, mine}})
	}
	return o
}

// overviewSequence returns overviews in order, repeating the last one.
type overviewSequence struct {
	mu   sync.Mutex // guards the following field
	next []cluster.Overview
}

func (s *overviewSequence) overview(context.Context) cluster.Overview {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.next[0]
	if len(s.next) > 1 {
		s.next = s.next[1:]
	}
	return now
}

func TestCatchUp(t *testing.T) {
	stopped := overviewWithLags(100, 50, 0)
	stopped.Shards[0].Replicas[1].Stopped = "entry of a later version"
	moved := overviewWithLags(100, 50, 0)
	moved.Shards[0].Replicas[1].Number = 7
	copying := overviewWithLags(0, 5000)
	copying.Shards[0].Replicas[1].Role = cluster.RoleNonvoter
	for _, tc := range []struct {
		name string
		seen []cluster.Overview
		done int // first poll after which the node is ready
	}{
		{"nothing held", []cluster.Overview{overviewWithLags(100)}, 1},
		{"all caught up", []cluster.Overview{overviewWithLags(100, 0, 0)}, 1},
		// The target is the first reported commit index, even though the owner keeps writing.
		{"behind", []cluster.Overview{overviewWithLags(100, 50), overviewWithLags(149, 60), overviewWithLags(150, 70)}, 3},
		{"no owner yet", []cluster.Overview{overviewWithLags(100, -1), overviewWithLags(100, -1), overviewWithLags(100, 5), overviewWithLags(105, 1)}, 4},
		{"being copied", []cluster.Overview{copying}, 1},
		{"stopped", []cluster.Overview{overviewWithLags(100, 50, 0), stopped}, 2},
		{"replaced", []cluster.Overview{overviewWithLags(100, 50, 0), moved}, 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				view := &overviewSequence{next: tc.seen}
				asked := make(chan struct{})
				overview := func(ctx context.Context) cluster.Overview {
					<-asked
					return view.overview(ctx)
				}
				c := startCatchUp(overview, slog.New(slog.DiscardHandler))
				defer c.close()
				if c.check() == nil {
					t.Error("ready before the first poll")
				}
				close(asked)
				for poll := 1; poll <= len(tc.seen); poll++ {
					synctest.Wait()
					if err := c.check(); (err == nil) != (poll >= tc.done) {
						t.Errorf("after poll %d: check = %v, want ready from poll %d on", poll, err, tc.done)
					}
					time.Sleep(catchUpInterval)
				}
			})
		})
	}
}

// A shard without an owner delays readiness only until the timeout.
func TestCatchUpTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view := &overviewSequence{next: []cluster.Overview{overviewWithLags(100, -1, 0)}}
		c := startCatchUp(view.overview, slog.New(slog.DiscardHandler))
		defer c.close()
		time.Sleep(catchUpTimeout - time.Second)
		if c.check() == nil {
			t.Errorf("ready %v after the start, with a replica that has not caught up", catchUpTimeout-time.Second)
		}
		time.Sleep(2 * time.Second)
		if err := c.check(); err != nil {
			t.Errorf("check after %v = %v, want ready", catchUpTimeout, err)
		}
	})
}

func TestWaitForReplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alone := overviewWithLags(100, 0)
		alone.Shards[0].Wanted, alone.Shards[0].Replicas = []placement.NodeID{"me", "other"}, alone.Shards[0].Replicas[1:]
		large := alone
		large.Nodes = make([]cluster.NodeOverview, 30)
		for _, tc := range []struct {
			seen []cluster.Overview
			want time.Duration
		}{
			{[]cluster.Overview{overviewWithLags(100, 0)}, 0},
			{[]cluster.Overview{alone, alone, overviewWithLags(100, 0)}, 2 * replicationInterval},
			{[]cluster.Overview{large, overviewWithLags(100, 0)}, 10 * replicationInterval},
			{[]cluster.Overview{alone}, replicationTimeout},
		} {
			began := time.Now()
			if err := WaitForReplication(t.Context(), (&overviewSequence{next: tc.seen}).overview,
				slog.New(slog.DiscardHandler)); err != nil || time.Since(began) != tc.want {
				t.Errorf("awaitCopies = %v after %v, want nil after %v", err, time.Since(began), tc.want)
			}
		}
	})
}
