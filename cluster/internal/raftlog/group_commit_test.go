package raftlog

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/testdisk"
	"github.com/holdfast-dev/holdfast/placement"
)

// Groups that store entries during a sync share the next one, and none returns before it.
func TestGroupsShareOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 8
		var hold atomic.Bool
		finishSync := make(chan struct{})
		db := testLogDB(t, testdisk.Intercept(vfs.NewMem(), func(op errorfs.Op) error {
			if hold.Load() && testdisk.IsSync(op) && strings.HasSuffix(op.Path, ".log") {
				<-finishSync
			}
			return nil
		}))
		hold.Store(true)
		var storing sync.WaitGroup
		var stored atomic.Int64
		for shard := range placement.ShardID(groups) {
			g, err := db.OpenLog(shard, 1)
			if err != nil {
				t.Fatal(err)
			}
			storing.Go(func() {
				if err := g.StoreLogs(testLogs(1, uint64(shard)+1, 1, 10)); err != nil {
					t.Error(err)
				}
				stored.Add(1)
			})
			synctest.Wait()
		}
		for syncs, want := range []int64{0, 1, groups} {
			if syncs > 0 {
				finishSync <- struct{}{}
			}
			synctest.Wait()
			if got := stored.Load(); got != want {
				t.Errorf("%d groups have returned after %d syncs, want %d", got, syncs, want)
			}
		}
		hold.Store(false)
		close(finishSync)
		storing.Wait()
		for shard := range placement.ShardID(groups) {
			g, err := db.OpenLog(shard, 1)
			if err != nil {
				t.Fatal(err)
			}
			if first, last := g.Bounds(); first != 1 || last != uint64(shard)+1 {
				t.Errorf("log of shard %d = %d to %d, want 1 to %d", shard, first, last, shard+1)
			}
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
}
