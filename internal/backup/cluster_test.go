package backup_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/placement"
)

// pausedStream calls pause before its second read.
type pausedStream struct {
	io.ReadCloser

	pause func()
	reads int
}

func (s *pausedStream) Read(p []byte) (int, error) {
	if s.reads++; s.reads == 2 {
		s.pause()
	}
	return s.ReadCloser.Read(p)
}

// A backup survives the loss of a node that is streaming a shard. Clusters of other sizes and shard
// counts start from it, with its metadata, alarms and idempotency records.
func TestFullBackup(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "abc", clustersim.Shards, func(*holdfast.Config) {})
		defer c.Close()
		const keyed, alarmed, large = objects, objects + 1, objects + 2
		c.call(http.MethodPost, keyed, "", "Idempotency-Key", "once")
		c.call(http.MethodPost, alarmed, "?alarm=10m")
		c.call(http.MethodPost, large, "?fill=2000000")
		oldID, object := c.Any().ClusterID(), c.Any().Object("Journal", fmt.Sprint(large)).ID()
		victim := c.Owner("Journal", fmt.Sprint(large))
		via := slices.DeleteFunc(c.Names(), func(name string) bool { return name == victim.Name() })[0]
		load := c.startLoad(via)
		time.Sleep(3 * time.Second)
		if err := (*internalnode.Node)(victim.Running()).Cluster().WriteMetadata(t.Context(), "project/shop", 0, []byte("v1")); err != nil {
			t.Fatal(err)
		}
		before, attempts := load.before(time.Now()), 0
		source := adminSource{c: c, url: c.Node(via).AdminURL() + "/api/v1", wrap: func(shard int, stream io.ReadCloser) io.ReadCloser {
			if placement.ShardID(shard) != clustersim.ShardOf(object) {
				return stream
			}
			attempts++
			return &pausedStream{ReadCloser: stream, pause: victim.Kill}
		}}
		_, err := openArchive(t, location).Create(t.Context(), source, false, nil)
		load.stop()
		if err != nil || attempts < 2 {
			t.Fatalf("Create = %v after %d attempts for the interrupted shard, want success after a retry", err, attempts)
		}
		oldMetadata, _ := (*internalnode.Node)(c.Any()).Cluster().Metadata()
		c.Close()

		for nodes, shards := range map[string]int{"vwxyz": 8, "z": 1} {
			r := startCluster(t, nodes, shards, restoring(holdfast.RestoreConfig{Location: location}))
			if len(nodes) > 1 { // the other replicas must have the data too
				r.Node("v").Kill()
				time.Sleep(3 * time.Second)
			}
			for i, count := range r.all(http.MethodGet) {
				if count < before[i] || before[i] == 0 {
					t.Errorf("on %s, journal %d has %d writes, want at least %d and some", nodes, i, count, before[i])
				}
			}
			if count := r.call(http.MethodPost, keyed, "", "Idempotency-Key", "once"); count != 1 {
				t.Errorf("on %s, a retried request gives the count %d, want 1", nodes, count)
			}
			metadata, _ := (*internalnode.Node)(r.Any()).Cluster().Metadata()
			if got := metadata["project/shop"]; string(got.Body) != "v1" || got.Revision <= oldMetadata["project/shop"].Revision {
				t.Errorf("on %s, the metadata is %+v, want v1 with a revision above that of %+v", nodes, got, oldMetadata)
			}
			if r.Any().ClusterID() == oldID || r.Any().Object("Journal", fmt.Sprint(large)).ID() != object {
				t.Errorf("on %s, the cluster ID is the same or the object IDs are not", nodes)
			}
			if len(nodes) == 1 {
				time.Sleep(10 * time.Minute)
				if count := r.call(http.MethodGet, alarmed, ""); count != 1 {
					t.Errorf("the alarm ran %d times, want 1", count)
				}
				want := r.writeAll()
				r.Node("z").PowerOff()
				r.Node("z").Start() // must not restore again
				r.expect(want)
			}
			r.Close()
		}
	})
}

// A deposed owner that does not know it yet serves no snapshot, because that could lack writes.
func TestIsolatedOwnerServesNoSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T, _ string) {
		c := startCluster(t, "abc", 1, func(*holdfast.Config) {})
		defer c.Close()
		owner, id := c.Node(c.OwnerOf(0)), c.Any().ClusterID()
		node := owner.Internals().Cluster
		epoch, _ := node.Ownership(0)
		c.Partition(owner.Name())
		for node.Confirm(0, epoch) == nil {
			time.Sleep(time.Millisecond)
		}
		if _, err := node.Ownership(0); err != nil {
			t.Fatalf("the owner stepped down as soon as its lease ended: %v", err)
		}
		if _, err := c.try(http.MethodPost, owner.AdminURL()+"/api/v1"+backup.ShardPath+"0?cluster="+id, nil); err == nil {
			t.Error("an owner without a lease or a quorum served a snapshot")
		}
	})
}

// The log has no gap after a crash, a rolling restart and a restart of the whole cluster. A restore by
// time has exactly the writes and the metadata from before that time.
func TestContinuousBackup(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "abc", clustersim.Shards, continuously(location))
		defer c.Close()
		time.Sleep(2 * rpo)
		states := make(map[time.Time][objects]int)
		step := func() time.Time {
			counts := c.writeAll()
			time.Sleep(time.Millisecond)
			now := time.Now()
			states[now] = counts
			time.Sleep(time.Millisecond)
			return now
		}
		early := step()
		if err := (*internalnode.Node)(c.Any()).Cluster().WriteMetadata(t.Context(), "project/shop", 0, []byte("v1")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for _, name := range c.Names() {
			step()
			c.Node(name).PowerOff() // before it has shipped that step
			time.Sleep(rpo)
			c.writeAll()
			c.Node(name).Start()
			time.Sleep(rpo)
		}
		for _, name := range c.Names() {
			c.writeAll()
			c.Node(name).Stop()
			c.Node(name).Start()
			time.Sleep(time.Second)
		}
		c.writeAll()
		for _, name := range c.Names() {
			c.Node(name).Stop()
		}
		for _, name := range c.Names() {
			c.Node(name).StartAsync()
		}
		for _, name := range c.Names() {
			if err := c.Node(name).Wait(c.Timeout()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(rpo)
		last := c.writeAll()
		time.Sleep(rpo)
		for _, name := range c.Names() {
			c.Node(name).PowerOff()
		}
		if gaps := list(t, location).Gaps; len(gaps) > 0 {
			t.Errorf("the archive has the gaps %+v, want none", gaps)
		}
		states[time.Time{}] = last
		for at, want := range states {
			r := startCluster(t, "z", 8, restoring(holdfast.RestoreConfig{Location: location, At: at}))
			r.expect(want)
			if metadata, _ := (*internalnode.Node)(r.Any()).Cluster().Metadata(); (len(metadata) == 0) != at.Equal(early) {
				t.Errorf("at %v the metadata is %v", at, metadata)
			}
			r.Close()
		}
	})
}

// An outage never affects writes. A short one leaves no trace. If the buffer overflows, the gap is
// recorded, times in it are refused, and a full backup ends it.
func TestOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "a", 2, continuously(location))
		defer c.Close()
		outage := func(during func()) (counts [objects]int, at time.Time) {
			if err := os.Rename(location, location+".away"); err != nil {
				t.Fatal(err)
			}
			counts = c.writeAll()
			time.Sleep(time.Minute)
			at = time.Now()
			time.Sleep(time.Second)
			during()
			until, failures := c.metric("backup_restorable_until_timestamp_seconds"), c.metric(`backup_failures_total{operation="log"}`)
			if buffered := c.metric("backup_buffer_bytes"); until != 0 || failures == 0 || buffered > backup.BufferBytes {
				t.Errorf("in an outage the restorable time is %v, with %v failures and %v bytes buffered", until, failures, buffered)
			}
			if err := os.Rename(location+".away", location); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			return counts, at
		}
		time.Sleep(2 * rpo)
		short, inShort := outage(func() {})
		if catalog := list(t, location); len(catalog.Gaps) != 0 || len(catalog.Backups) != 1 {
			t.Errorf("after a short outage the archive has %+v, want one backup and no gap", catalog)
		}
		_, inLong := outage(func() {
			for range backup.BufferBytes/2_000_000 + 2 {
				c.call(http.MethodPost, 0, "?fill=2000000")
			}
		})
		last := c.writeAll()
		time.Sleep(rpo)
		catalog := list(t, location)
		if len(catalog.Gaps) == 0 || float64(len(catalog.Gaps)) != c.metric("backup_gaps_total") || len(catalog.Backups) != 2 {
			t.Errorf("after an overflow the archive has %+v, want gaps that the metric counts, and two backups", catalog)
		}
		if lag := float64(time.Now().Unix()) - c.metric("backup_restorable_until_timestamp_seconds"); lag > rpo.Seconds() {
			t.Errorf("after the outage the lag is %v s", lag)
		}
		if _, err := openArchive(t, location).Resolve(t.Context(), archive.Selection{At: inLong}); !strings.Contains(fmt.Sprint(err), "covers") {
			t.Errorf("Resolve of a time in the gap = %v, want the periods that are covered", err)
		}
		for at, want := range map[time.Time][objects]int{inShort: short, {}: last} {
			if got := restored(t, holdfast.RestoreConfig{Location: location, At: at}); got != want {
				t.Errorf("at %v the journals have %v, want %v", at, got, want)
			}
		}
	})
}

// Changes of the metadata during an outage keep their times, even if the coordinator fails meanwhile.
func TestMetadataChangesDuringOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "abc", 1, continuously(location))
		defer c.Close()
		time.Sleep(2 * rpo)
		if err := os.Rename(location, location+".away"); err != nil {
			t.Fatal(err)
		}
		versions := map[string]time.Time{"": time.Now()}
		for _, version := range []string{"v1", "v2"} {
			time.Sleep(time.Second)
			metadata, _ := (*internalnode.Node)(c.Any()).Cluster().Metadata()
			if err := (*internalnode.Node)(c.Any()).Cluster().WriteMetadata(t.Context(), "project/shop", metadata["project/shop"].Revision, []byte(version)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			versions[version] = time.Now()
		}
		c.Node(c.OwnerOf(0)).Kill()
		time.Sleep(rpo)
		if err := os.Rename(location+".away", location); err != nil {
			t.Fatal(err)
		}
		time.Sleep(rpo)
		c.Close()
		for want, at := range versions {
			r := startCluster(t, "z", 1, restoring(holdfast.RestoreConfig{Location: location, At: at}))
			if metadata, _ := (*internalnode.Node)(r.Any()).Cluster().Metadata(); string(metadata["project/shop"].Body) != want {
				t.Errorf("at %v the metadata is %q, want %q", at, metadata["project/shop"].Body, want)
			}
			r.Close()
		}
	})
}

// After a recovery from quorum loss, backups continue under a new ID, and the earlier ones stay intact.
func TestBackupAcrossRecovery(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		var survivor cluster.Config
		c := startCluster(t, "abc", 2, func(cfg *holdfast.Config) {
			if continuously(location)(cfg); cfg.Name == "a" {
				extras := internalnode.ExtrasOf(&cfg.Internal)
				survivor = cluster.Config{Dir: cfg.Dir, FS: extras.FS, Control: extras.Control, Log: cfg.Log}
			}
		})
		defer c.Close()
		time.Sleep(2 * rpo)
		before, oldID := c.writeAll(), c.Any().ClusterID()
		time.Sleep(rpo)
		c.Node("b").PowerOff()
		c.Node("c").PowerOff()
		c.Node("a").Stop()
		recovery, err := cluster.PlanRecovery(survivor, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(recovery.Apply(), recovery.Close()); err != nil {
			t.Fatal(err)
		}
		c.Node("a").Start()
		time.Sleep(2 * rpo)
		after := c.writeAll() // only in the log
		time.Sleep(rpo)
		c.Node("a").PowerOff()
		backups := list(t, location).Backups
		newID := backups[len(backups)-1].Cluster
		if newID == oldID {
			t.Fatalf("the archive has the backups %+v, want one under a new ID", backups)
		}
		for id, want := range map[string][objects]int{oldID: before, newID: after} {
			if got := restored(t, holdfast.RestoreConfig{Location: location, Cluster: id}); got != want {
				t.Errorf("in the backup of %s the journals have %v, want %v", id, got, want)
			}
		}
	})
}

// A cluster whose disks were rolled back reuses log indexes. Its entries must not continue the old log.
func TestRolledBackClusterStartsNewGeneration(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "a", 1, continuously(location))
		defer c.Close()
		time.Sleep(2 * rpo)
		c.writeAll()
		node := c.Node("a")
		node.Stop()
		copied := node.Disk.Crash(false, c.Random)
		node.Start()
		for range 3 {
			c.call(http.MethodPost, 0, "")
		}
		time.Sleep(rpo)
		node.Stop()
		node.Disk = copied
		if err := os.Rename(location, location+".away"); err != nil { // lets the new history overtake the old one
			t.Fatal(err)
		}
		node.Start()
		for range 6 {
			c.call(http.MethodPost, 1, "")
		}
		if err := os.Rename(location+".away", location); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got, want := restored(t, holdfast.RestoreConfig{Location: location}), c.all(http.MethodGet); got != want {
			t.Errorf("the restored journals have %v, want %v", got, want)
		}
	})
}

// The disk is rolled back to the last regular round of shipping, and a full backup has later writes.
// The new history must not be replayed on top of that backup.
func TestRollbackBehindFullBackup(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "a", 1, func(cfg *holdfast.Config) {
			cfg.Backup = &holdfast.BackupConfig{Location: location, Interval: 10 * time.Minute, RPO: time.Hour}
		})
		defer c.Close()
		time.Sleep(time.Minute)
		node := c.Node("a")
		copied := node.Disk.Crash(false, c.Random)
		c.writeAll()
		time.Sleep(10 * time.Minute)
		node.Kill()
		node.Disk = copied
		node.Start()
		c.call(http.MethodPost, 1, "")
		time.Sleep(time.Minute)
		want := c.all(http.MethodGet)
		node.Stop()
		if got := restored(t, holdfast.RestoreConfig{Location: location}); got != want {
			t.Errorf("the restored journals have %v, want %v", got, want)
		}
	})
}

// Every time within the retention can be restored, and older files are deleted except for manual backups.
func TestRetention(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		const interval, retention = time.Minute, 150 * time.Second
		c := startCluster(t, "a", 2, func(cfg *holdfast.Config) {
			cfg.Backup = &holdfast.BackupConfig{Location: location, Interval: interval, Retention: retention}
		})
		defer c.Close()
		first := c.writeAll()
		manual, err := openArchive(t, location).Create(t.Context(), adminSource{c: c, url: c.Node("a").AdminURL() + "/api/v1"}, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		var states [][objects]int
		const steps, pause = 20, 30 * time.Second
		for range steps {
			states = append(states, c.writeAll())
			time.Sleep(pause)
		}
		oldest := holdfast.RestoreConfig{Location: location, At: time.Now().Add(time.Second - retention)}
		c.Close()
		if got, want := restored(t, oldest), states[steps-retention/pause]; got != want {
			t.Errorf("at the start of the retention the journals have %v, want %v", got, want)
		}
		if got := restored(t, holdfast.RestoreConfig{Location: location, Backup: manual.ID}); got != first {
			t.Errorf("the manual backup has %v, want %v", got, first)
		}
		generations, _ := os.ReadDir(location + "/" + manual.Cluster + "/log/000")
		segments, _ := os.ReadDir(location + "/" + manual.Cluster + "/log/000/" + generations[0].Name())
		if backups := list(t, location).Backups; len(backups) > 5 || len(segments) > steps/2 {
			t.Errorf("the archive has %d backups and %d segments of shard 0, want at most 5 and %d", len(backups), len(segments), steps/2)
		}
	})
}

// A bad write is undone for one object, while the others keep serving and keep their newer writes.
func TestRestoreObject(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "abc", 2, continuously(location))
		defer c.Close()
		time.Sleep(2 * rpo)
		const victim = objects
		c.call(http.MethodPost, victim, "")
		c.call(http.MethodPost, victim, "?fill=2097000") // more than one staged batch
		time.Sleep(time.Second)
		good := time.Now()
		time.Sleep(time.Second)
		c.call(http.MethodPost, victim, "?fill=1")
		c.call(http.MethodPost, victim, "?alarm=2m")
		c.call(http.MethodPost, victim, "", "Idempotency-Key", "bad")
		time.Sleep(rpo)

		from, id := openArchive(t, location), c.Any().Object("Journal", fmt.Sprint(victim)).ID()
		point, err := from.Resolve(t.Context(), archive.Selection{At: good, Object: &id})
		var stream bytes.Buffer
		if err == nil {
			err = from.ExportObject(t.Context(), point, store.Config{Dir: "state", FS: clustersim.NewDisk()}, &stream, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		owner := c.Owner("Journal", fmt.Sprint(victim))
		via := c.Node(slices.DeleteFunc(c.Names(), func(name string) bool { return name == owner.Name() })[0])
		url := fmt.Sprintf("%s/api/v1/object/import?class=Journal&name=%d", via.AdminURL(), victim)
		// paused delivers the stream except for its end.
		paused := func(pause func()) io.Reader {
			cut := stream.Len() - 20
			end := &pausedStream{ReadCloser: io.NopCloser(iotest.OneByteReader(bytes.NewReader(stream.Bytes()[cut:]))), pause: pause}
			return io.MultiReader(bytes.NewReader(stream.Bytes()[:cut]), end)
		}
		for _, failure := range []struct {
			name, url, want string
			body            []byte
			kill            bool // the owner, once it has staged a batch
		}{
			{"without replace", url, "--replace", stream.Bytes(), false},
			{"truncated", url + "&replace=true", "truncated", stream.Bytes()[:stream.Len()-1], false},
			{"another object", via.AdminURL() + "/api/v1/object/import?class=Journal&name=0", "another object", stream.Bytes(), false},
			{"owner killed", url + "&replace=true", "interrupted", stream.Bytes(), true},
		} {
			var killer sync.WaitGroup
			if failure.kill {
				hung := owner.Disk.HangAfter("snapshots", 1) // the directory of the upload
				killer.Go(func() { <-hung; owner.Kill() })
			}
			_, err := c.try(http.MethodPost, failure.url, bytes.NewReader(failure.body))
			if killer.Wait(); err == nil || !strings.Contains(err.Error(), failure.want) {
				t.Errorf("%s: the restore gives %v, want %q", failure.name, err, failure.want)
			}
			time.Sleep(3 * time.Second)
			if count := c.call(http.MethodGet, victim, ""); count != 2 {
				t.Errorf("%s: the object has %d writes, want its 2", failure.name, count)
			}
		}
		var others [objects]int
		text, err := c.try(http.MethodPost, url+"&replace=true", paused(func() {
			time.Sleep(time.Second)
			others = c.writeAll()
			if count := c.call(http.MethodGet, victim, ""); count != 2 { // a slow upload does not stop the object
				t.Errorf("during the upload the object has %d writes, want its 2", count)
			}
		}))
		if err != nil || !json.Valid([]byte(text)) {
			t.Fatalf("the restore gives %q, %v", text, err)
		}
		c.call(http.MethodPost, victim, "", "Idempotency-Key", "bad") // a retry must not repeat the bad write
		time.Sleep(2 * time.Minute)                                   // nor may the undone alarm run
		if count := c.call(http.MethodGet, victim, ""); count != 1 {
			t.Errorf("the restored object has %d writes, want 1", count)
		}
		c.expect(others)
		r := startCluster(t, "z", 1, restoring(holdfast.RestoreConfig{Location: location}))
		defer r.Close()
		if count := r.call(http.MethodGet, victim, ""); count != 1 {
			t.Errorf("in a backup of the restored object there are %d writes, want 1", count)
		}
	})
}

// A node that was stopped during a restore does not serve the partial data, and repeats the restore.
func TestInterruptedRestore(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		c := startCluster(t, "a", 2, continuously(location))
		want := c.writeAll()
		time.Sleep(rpo)
		c.Close()
		from := &holdfast.RestoreConfig{Location: location}
		var interrupted *clustersim.Disk
		var r testCluster
		r = newCluster(t, 4, func(cfg *holdfast.Config) {
			cfg.Restore = from
			internalnode.ExtrasOf(&cfg.Internal).Cluster = func(cfg *cluster.Config) {
				if seed := cfg.Bootstrap.Seed; seed != nil && interrupted == nil {
					cfg.Bootstrap.Seed = func(ctx context.Context, dir string, shards int) (cluster.Seed, error) {
						_, err := seed(ctx, dir, shards)
						interrupted = r.Node("z").Disk.Crash(true, r.Random)
						return cluster.Seed{}, errors.Join(err, errors.New("power lost"))
					}
				}
			}
		})
		defer r.Close()
		node := r.Add("z", 1, "z")
		start := func() error { node.StartAsync(); return node.Wait(r.Timeout()) }
		if err := start(); !strings.Contains(fmt.Sprint(err), "power lost") {
			t.Fatalf("the first start = %v", err)
		}
		node.Kill()
		node.Disk, from = interrupted, nil
		if err := start(); !strings.Contains(fmt.Sprint(err), "was interrupted") {
			t.Fatalf("a start without the backup = %v, want a refusal", err)
		}
		node.Kill()
		from = &holdfast.RestoreConfig{Location: location}
		if err := start(); err != nil {
			t.Fatal(err)
		}
		r.expect(want)
	})
}

// A restored cluster treats the old cluster's nodes as gone, even those with its own names and addresses:
// their sockets are closed, and they cannot join.
func TestOldNodesAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, location string) {
		logFile, err := os.Create(location + "/log")
		if err != nil {
			t.Fatal(err)
		}
		defer logFile.Close()
		var from *holdfast.RestoreConfig
		c := startCluster(t, "abc", 2, func(cfg *holdfast.Config) {
			if cfg.Restore = from; cfg.Name == "b" {
				cfg.Log = slog.New(slog.NewTextHandler(logFile, nil))
			}
		})
		defer c.Close()
		dialer := websocket.Dialer{NetDialContext: c.Dial}
		socket, response, err := dialer.DialContext(t.Context(), "ws://a:80/objects/Journal/0/?socket", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		defer socket.Close()
		if _, err := openArchive(t, location).Create(t.Context(), adminSource{c: c, url: c.Node("a").AdminURL() + "/api/v1"}, false, nil); err != nil {
			t.Fatal(err)
		}
		for _, name := range c.Names() {
			c.Node(name).Kill()
		}
		from = &holdfast.RestoreConfig{Location: location}
		c.Remove("a")
		c.Add("a", 1, "a").Start()
		c.call(http.MethodGet, 0, "")
		time.Sleep(time.Minute)
		if closes := c.call(http.MethodGet, 0, ""); closes != 1 {
			t.Errorf("the object got %d close events for its socket in the old cluster, want 1", closes)
		}
		c.Node("b").StartAsync()
		time.Sleep(time.Minute)
		if nodes := (*internalnode.Node)(c.Node("a").Running()).Cluster().Overview(t.Context()).Nodes; len(nodes) != 1 {
			t.Errorf("the restored cluster has the nodes %+v, want only its own", nodes)
		}
		if log, _ := os.ReadFile(logFile.Name()); !bytes.Contains(log, []byte("restored from a backup")) {
			t.Errorf("the old node's log does not say why it is refused:\n%s", log)
		}
	})
}
