package backup_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
)

// expectCurrent checks that the cluster reports a current backup, and that a restore has all of its writes.
func (c testCluster) expectCurrent(when string, location *memoryLocation) {
	c.t.Helper()
	want, written := c.writeAll(), time.Now()
	time.Sleep(rpo + time.Second)
	if health := c.health(); health.RestorableUntil.Before(written) || health.RestorableUntil.After(time.Now()) || health.Problem != "" {
		c.t.Errorf("%s: the health at %v is %+v, want a current backup", when, time.Now(), health)
	}
	from := location.snapshot(c.t)
	defer from.Close()
	for _, at := range []time.Time{{}, written.Add(time.Millisecond)} {
		if got, err := c.restoreCounts(from, at); got != want || err != nil {
			c.t.Errorf("%s: a restore at %v has %v, %v, want %v", when, at, got, err, want)
		}
	}
}

func (l *memoryLocation) backups(t *testing.T) []archive.Backup {
	t.Helper()
	from := l.snapshot(t)
	defer from.Close()
	catalog, err := from.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	return catalog.Backups
}

// Whatever makes a restore fail is logged, and a new full backup repairs it.
func TestDamageIsRepaired(t *testing.T) {
	inBubble(t, func(t *testing.T, dir string) {
		logFile, err := os.Create(dir + "/log")
		if err != nil {
			t.Fatal(err)
		}
		defer logFile.Close()
		location := newMemoryLocation()
		c := startCluster(t, "a", 2, func(cfg *holdfast.Config) {
			location.use(cfg, holdfast.BackupConfig{})
			cfg.Log = slog.New(slog.NewTextHandler(logFile, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		defer c.Close()
		last := func(l *locationState, text string) string { names := l.names(text); return names[len(names)-1] }
		for _, damage := range []struct {
			want string
			do   func(*locationState)
		}{
			{"", func(*locationState) {}},
			{"has no complete backup", func(l *locationState) { clear(l.files) }},
			{"the log segment that follows", func(l *locationState) { delete(l.files, last(l, "/log/001/")) }},
			{"the file is missing", func(l *locationState) { delete(l.files, last(l, "/shard001-")) }},
			{"the checksum does not match", func(l *locationState) { l.files[last(l, "/shard000-")] = []byte("x") }},
			{"damaged or truncated", func(l *locationState) { l.files[last(l, "/manifest.json")] = []byte("x") }},
			{"gone.json", func(l *locationState) {
				l.files[strings.Replace(last(l, "/positions/"), "a.json", "gone.json", 1)] = []byte("x")
			}},
		} {
			before, _ := os.ReadFile(logFile.Name())
			location.change(damage.do)
			time.Sleep(time.Minute)
			log, _ := os.ReadFile(logFile.Name())
			if log = log[len(before):]; !bytes.Contains(log, []byte(damage.want)) || damage.want == "" && bytes.Contains(log, []byte("backup")) {
				t.Errorf("the warnings are %q, want %q", log, damage.want)
			}
			c.expectCurrent(damage.want, location)
		}
	})
}

// The status names the node and the shards, and no series of useless full backups starts.
func TestNodeWithoutBackup(t *testing.T) {
	inBubble(t, func(t *testing.T, _ string) {
		location, without := newMemoryLocation(), ""
		c := startCluster(t, "abc", clustersim.Shards, func(cfg *holdfast.Config) {
			if cfg.Name != without {
				location.use(cfg, holdfast.BackupConfig{})
			}
		})
		defer c.Close()
		time.Sleep(2 * rpo)
		node := c.Node(slices.DeleteFunc(c.Names(), func(name string) bool { return name == c.OwnerOf(0) })[0])
		without = node.Name()
		node.Stop()
		node.Start()
		time.Sleep(5 * time.Minute)
		if health := c.health(); !strings.Contains(health.Problem, "lacks the writes of the last") || !strings.Contains(health.Problem, "shard") {
			t.Errorf("the health is %+v, want a problem that names the shards", health)
		}
		for _, report := range c.reports() {
			if got := fmt.Sprint(report.Problems); strings.Contains(got, `"backup-to" differs`) != (report.Node == without) {
				t.Errorf("node %s has the problems %s, and %s has no backup", report.Node, got, without)
			}
		}
		if backups := location.backups(t); len(backups) > 2 {
			t.Errorf("the location has %d backups, want at most 2", len(backups))
		}
		without = ""
		node.Stop()
		node.Start()
		time.Sleep(time.Minute)
		c.expectCurrent("after the repair", location)
	})
}

// Expired backups are deleted although no new one fits.
func TestFullLocationRecovers(t *testing.T) {
	inBubble(t, func(t *testing.T, _ string) {
		location := newMemoryLocation()
		c := startCluster(t, "a", 1, func(cfg *holdfast.Config) {
			location.use(cfg, holdfast.BackupConfig{Interval: time.Minute, Retention: 10 * time.Minute})
		})
		defer c.Close()
		c.call(http.MethodPost, 0, "?fill=100000")
		time.Sleep(5 * time.Minute)
		location.change(func(l *locationState) { l.capacity = l.size() })
		full := time.Now()
		time.Sleep(3 * time.Minute)
		if health := c.health(); health.Problem == "" || health.RestorableUntil.After(full) {
			t.Errorf("the health of a full location is %+v, want a problem since %v", health, full)
		}
		err := c.Eventually("a new backup", 15*time.Minute, func() error {
			if health := c.health(); !health.LastFull.After(full) || health.Problem != "" {
				return fmt.Errorf("the health is %+v", health)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// A coordinator that crashes during a backup leaves files that nothing else would delete.
func TestAbandonedBackupIsDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T, _ string) {
		location := newMemoryLocation()
		c := startCluster(t, "a", 1, func(cfg *holdfast.Config) { location.use(cfg, holdfast.BackupConfig{}) })
		defer c.Close()
		dir := c.Any().ClusterID() + "/full/" + archive.NewID(time.Now().Add(month)) + "/"
		for range 4 {
			location.change(func(l *locationState) { l.files[dir+rand.Text()] = []byte("part") })
			time.Sleep(5 * time.Minute)
		}
		writing := len(location.backups(t))
		time.Sleep(15 * time.Minute)
		if abandoned := len(location.backups(t)); writing != 2 || abandoned != 1 {
			t.Errorf("the location has %d backups while one grows and %d afterwards, want 2 and 1", writing, abandoned)
		}
	})
}

// A clock that is wrong for long enough is believed. That costs neither earlier backups nor later ones.
func TestBelievedClockIsCorrected(t *testing.T) {
	for _, step := range []time.Duration{month, time.Hour, -month} {
		t.Run(step.String(), func(t *testing.T) {
			inBubble(t, func(t *testing.T, _ string) {
				location, clocks := newMemoryLocation(), newWallClocks()
				c := startCluster(t, "a", 1, func(cfg *holdfast.Config) {
					location.use(cfg, holdfast.BackupConfig{Interval: 10 * time.Minute, Retention: 24 * time.Hour})
					clocks.use(cfg)
				})
				defer c.Close()
				time.Sleep(time.Minute)
				want, early := c.writeAll(), time.Now().Add(time.Second)
				time.Sleep(11 * time.Minute)
				clocks.set(step, "a")
				c.writeAll()
				time.Sleep(12 * time.Minute)
				c.writeAll()
				clocks.set(0, "a")
				time.Sleep(12 * time.Minute)
				c.expectCurrent("after the correction", location)
				from := location.snapshot(t)
				defer from.Close()
				if got, err := c.restoreCounts(from, early); got != want || err != nil {
					t.Errorf("a restore from before the step has %v, %v, want %v", got, err, want)
				}
			})
		})
	}
}
