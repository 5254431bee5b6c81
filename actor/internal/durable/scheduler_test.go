package durable

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A failed task is retried as long as the node owns its object, even if a split has moved that to another shard.
func TestTaskFollowsSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parent, child = 0, 1
		var shard, runs atomic.Uint32
		s := &Service{stopping: t.Context(), cfg: Config{ShardOf: func(actor.ID) uint32 { return shard.Load() }, Log: slog.Default()}}
		c := s.newScheduler(time.Now, policy{
			limit:    1,
			classify: func(store.DueJob) (key record.JobKey, lanes []laneID) { return key, nil },
			start: func(*task) func(context.Context) (bool, error) {
				return func(context.Context) (bool, error) { runs.Add(1); return false, actor.ErrNotOwner }
			},
		})
		defer c.close()
		retried := func(owned, other uint32) bool {
			c.timer.SetOwned(owned, true)
			c.timer.SetOwned(other, false)
			time.Sleep(2 * errorDelay)
			before := runs.Load()
			time.Sleep(2 * errorDelay)
			return runs.Load() > before
		}
		c.timer.SetOwned(parent, true)
		c.timer.SetOwned(child, true)
		c.offer(parent, store.DueJob{})
		c.timer.Wake()
		shard.Store(child)
		if !retried(child, parent) {
			t.Error("the task was dropped when the parent moved away")
		}
		if retried(parent, child) {
			t.Error("the task is retried although the child has moved away")
		}
	})
}
