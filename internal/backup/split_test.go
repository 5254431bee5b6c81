package backup_test

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
)

func (c testCluster) split(shards int) {
	c.t.Helper()
	if err := c.GrowShards(shards); err != nil {
		c.t.Fatal(err)
	}
}

// One full backup and the logs restore any time before, during and after splits, also once they have been pruned.
func TestContinuousBackupAcrossSplits(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		t.Helper()
		c := startCluster(t, "abc", 2, continuously(location))
		l := c.startLoad("a", "b", "c")
		time.Sleep(2 * rpo)
		moments := []time.Time{time.Now()}
		c.split(16)
		for range 4 {
			time.Sleep(1100 * time.Millisecond)
			moments = append(moments, time.Now())
		}
		for range 2 * rpo / time.Second {
			time.Sleep(time.Second)
			if until := list(t, location).Backups[0].Until; time.Since(until) > 2*rpo {
				t.Errorf("the backup is restorable until %v ago", time.Since(until))
			}
		}
		moments = append(moments, time.Now().Add(-rpo))
		l.stop()
		last := c.writeAll()
		time.Sleep(rpo)
		catalog, shards := list(t, location), c.ShardCount()
		if err := openArchive(t, location).Prune(t.Context(), catalog.Backups[0].Cluster, shards, nil); err != nil {
			t.Error(err)
		}
		c.Close()
		if len(catalog.Backups) != 1 || len(catalog.Gaps) > 0 || shards != 16 {
			t.Errorf("%d shards, with the backups %+v and the gaps %+v; want 16, one and none", shards, catalog.Backups, catalog.Gaps)
		}
		for i, at := range moments {
			got, least, most := restored(t, holdfast.RestoreConfig{Location: location, At: at}), l.before(at), l.before(at.Add(time.Second))
			for object := range got {
				if got[object] < least[object] || got[object] > most[object] {
					t.Errorf("moment %d: the journals have %v, want from %v to %v", i, got, least, most)
					break
				}
			}
		}
		if got := restored(t, holdfast.RestoreConfig{Location: location}); got != last {
			t.Errorf("the newest journals have %v, want %v", got, last)
		}
	})
}

// The shards that are split twice while the archive is down first report their positions after both splits.
func TestSplitsDuringOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		t.Helper()
		c := startCluster(t, "a", 1, continuously(location))
		time.Sleep(2 * rpo)
		if err := os.Rename(location, location+".away"); err != nil {
			t.Fatal(err)
		}
		c.writeAll()
		c.split(16)
		time.Sleep(30 * time.Second)
		if err := os.Rename(location+".away", location); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * rpo)
		want, at := c.writeAll(), time.Now().Add(time.Second)
		time.Sleep(2 * rpo)
		c.Close()
		point, err := openArchive(t, location).Resolve(t.Context(), archive.Selection{At: at})
		if err != nil || point.Backup.Shards != 1 || point.Shards() != 16 {
			t.Errorf("Resolve = %+v, %v, want 16 shards from the backup of one", point, err)
		}
		if got := restored(t, holdfast.RestoreConfig{Location: location, At: at}); got != want {
			t.Errorf("the journals have %v, want %v", got, want)
		}
	})
}

// A full backup that began before splits finds the objects that have moved meanwhile.
func TestFullBackupDuringSplits(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		t.Helper()
		c := startCluster(t, "abc", 8, func(*holdfast.Config) {})
		want := c.writeAll()
		node := c.Node("a").Internals().Cluster
		source := adminSource{c: c, url: c.Node("a").AdminURL() + "/api/v1", wrap: func(shard int, stream io.ReadCloser) io.ReadCloser {
			if shard == 0 {
				_ = node.GrowShards(t.Context(), 32) // checked below
			}
			time.Sleep(3 * time.Second)
			return stream
		}}
		b, err := openArchive(t, location).Create(t.Context(), source, false, nil)
		c.Close()
		if err != nil || b.Objects != objects || b.Shards <= 8 {
			t.Fatalf("Create = %+v, %v, want %d objects in more than 8 shards", b, err, objects)
		}
		if got := restored(t, holdfast.RestoreConfig{Location: location}); got != want {
			t.Errorf("the journals have %v, want %v", got, want)
		}
	})
}
