package cluster

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/placement"
)

// Both the entry and the byte threshold trigger compaction, and a restart loses nothing.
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
		if s := status.Shards[1]; s.SnapshotIndex == 0 {
			t.Errorf("shard 1 = %+v, want a snapshot after %d bytes", s, group.SnapshotBytes)
		}
		if s := status.Shards[2]; s.SnapshotIndex != 0 {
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

// Startup detects a missing log, and a missing state once the log has been compacted.
func TestStartDetectsDataLoss(t *testing.T) {
	for _, tt := range []struct {
		name string
		lose string
	}{{"state", datadir.StateDir}, {"log", datadir.LogDir}} {
		t.Run(tt.name, func(t *testing.T) {
			fs := vfs.NewMem()
			cfg := testConfig(fs, control.NewMemoryStore())
			cfg.snapshotEntries = 10
			cut := make(chan struct{})
			var once sync.Once
			cfg.Events.SnapshotTaken = func(shard placement.ShardID, _ uint64, _ time.Duration, err error) {
				if shard == 0 && err == nil {
					once.Do(func() { close(cut) })
				}
			}
			n := startNode(t, cfg)
			for i := range 40 {
				if err := n.write(0, fmt.Sprint(i)); err != nil {
					t.Fatal(err)
				}
			}
			<-cut
			n.stop(t)
			if err := fs.RemoveAll(testDir + "/" + tt.lose); err != nil {
				t.Fatal(err)
			}
			if _, err := tryStart(t, cfg); !errors.Is(err, codec.ErrDataLoss) {
				t.Errorf("start without %s = %v, want ErrDataLoss", tt.lose, err)
			}
		})
	}
}
