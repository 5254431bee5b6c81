package backup_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/placement"
)

var (
	seeds     = flag.Uint64("seeds", 1, "number of runs of TestSimulation")
	firstSeed = flag.Uint64("seed", 1, "seed of the first run of TestSimulation")
)

const month = 30 * 24 * time.Hour

// wallClocks gives each node a wall clock that can be set.
type wallClocks struct {
	mu      sync.Mutex // guards the following fields
	offsets map[string]time.Duration
	entries map[[3]int64]time.Time // by shard, index and true time
}

func newWallClocks() *wallClocks {
	return &wallClocks{offsets: make(map[string]time.Duration), entries: make(map[[3]int64]time.Time)}
}

func (w *wallClocks) set(offset time.Duration, nodes ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, node := range nodes {
		w.offsets[node] = offset
	}
}

// use also dates log entries by the clock of their leader, which applies them first. Raft reads the true time.
func (w *wallClocks) use(cfg *holdfast.Config) {
	node := cfg.Name
	internalnode.ExtrasOf(&cfg.Internal).WallClock = func() time.Time {
		w.mu.Lock()
		defer w.mu.Unlock()
		return time.Now().Add(w.offsets[node])
	}
	internalnode.ExtrasOf(&cfg.Internal).Cluster = func(cfg *cluster.Config) {
		applied := cfg.Events.WithDefaults().EntryApplied
		cfg.Events.EntryApplied = func(shard placement.ShardID, e group.AppliedEntry) {
			w.mu.Lock()
			key := [3]int64{int64(shard), int64(e.Index), e.Time.UnixNano()}
			if w.entries[key].IsZero() && !e.Time.IsZero() {
				w.entries[key] = e.Time.Add(w.offsets[node])
			}
			e.Time = w.entries[key]
			w.mu.Unlock()
			applied(shard, e)
		}
	}
}

// reports returns what the status command gets from the nodes.
func (c testCluster) reports() []activity.NodeReport {
	c.t.Helper()
	var report activity.Report
	text, err := c.try(http.MethodGet, c.Node(c.Up()[0]).AdminURL()+"/api/v1/activity?seconds=1", nil)
	if err := errors.Join(err, json.Unmarshal([]byte(text), &report)); err != nil {
		c.t.Fatal(err)
	}
	return report.Nodes
}

// restoreCounts restores a state store, and returns the counts of the journals in it.
func (c testCluster) restoreCounts(from *archive.Archive, at time.Time) (counts [objects]int, err error) {
	point, err := from.Resolve(c.t.Context(), archive.Selection{At: at})
	if err != nil {
		return counts, err
	}
	cfg := store.Config{Dir: "state", FS: vfs.NewMem(), InitialShards: 1}
	if err := from.Restore(c.t.Context(), point, cfg, 1, nil); err != nil {
		return counts, err
	}
	state, err := store.Open(cfg)
	if err != nil {
		return counts, err
	}
	for i := range counts {
		id := c.Node(c.Up()[0]).Running().Object("Journal", fmt.Sprint(i)).ID()
		err = errors.Join(err, state.List(id, store.Range{}, func(key string, _ []byte) bool {
			if key != "count" && key != "fill" {
				counts[i]++
			}
			return true
		}))
	}
	return counts, errors.Join(err, state.Close())
}

// detectionTime is how long the cluster may report a time that a deletion in the location has made wrong.
const detectionTime = 40 * time.Second

var errInvariant = errors.New("invariant violated")

// simulation checks one invariant under faults of the location, the clocks and the nodes: whenever the
// cluster reports a restorable time, a restore contains every write that was acknowledged before it.
type simulation struct {
	testCluster

	location *memoryLocation
	clocks   *wallClocks
	load     *load
	damaged  time.Time // when files were last deleted
	checks   int
}

func simulate(t *testing.T, seed uint64, bugs ...fault.Fault) (violation error) {
	t.Helper()
	clustersim.Bubble(t, func(t *testing.T) {
		s := &simulation{location: newMemoryLocation(), clocks: newWallClocks()}
		s.testCluster = startCluster(t, "abc", clustersim.Shards, func(cfg *holdfast.Config) {
			s.location.use(cfg, holdfast.BackupConfig{Interval: 4 * time.Minute, Retention: 2 * time.Minute})
			s.clocks.use(cfg)
			internalnode.ExtrasOf(&cfg.Internal).Backup = func(cfg *backup.Config) { cfg.Store, cfg.Faults = s.location, fault.Of(bugs...) }
		})
		defer s.Close()
		s.Random = clustersim.NewRand(seed)
		s.load = s.startLoad(s.Names()...)
		defer s.load.stop()
		violation = s.run()
	})
	return violation
}

func (s *simulation) run() error {
	locationFaults := []func(*locationState){
		func(*locationState) {},
		func(l *locationState) { l.hung = true },
		func(l *locationState) { l.failRate = 0.3 },
		func(l *locationState) { l.capacity = l.size() + 1 },
		func(l *locationState) { clear(l.files); s.damaged = time.Now() },
		func(l *locationState) {
			for _, name := range l.names([]string{"/log/", "/full/", "/"}[s.Random.IntN(3)]) {
				if s.Random.IntN(5) == 0 {
					delete(l.files, name)
				}
			}
			s.damaged = time.Now()
		},
	}
	if err := s.watch(20 * time.Second); err != nil {
		return err
	}
	for round, i := range s.Random.Perm(len(locationFaults)) {
		s.location.change(locationFaults[i])
		// A small step of all clocks is beyond any check, if a node restarts meanwhile.
		node := s.Node(s.Names()[s.Random.IntN(3)])
		stepped, step := []string{s.Names()[s.Random.IntN(3)]}, []time.Duration{time.Minute, time.Hour, month}[s.Random.IntN(3)]
		if s.Random.IntN(2) == 0 {
			stepped, step = s.Names(), month
		}
		step *= time.Duration(1 - 2*(round%2))
		s.clocks.set(step, stepped...)
		stop := []func(){func() {}, node.Stop, node.Kill, node.PowerOff}[s.Random.IntN(4)]
		s.t.Logf("%v: location fault %d, clocks of %v off by %v", time.Now().Format(time.TimeOnly), i, stepped, step)
		err := s.watch(10 * time.Second)
		stop()
		if err = errors.Join(err, s.watch(10*time.Second)); node.Running() == nil {
			node.Start()
		}
		err = errors.Join(err, s.watch(20*time.Second))
		s.location.change(func(l *locationState) { *l = locationState{files: l.files} })
		s.clocks.set(0, s.Names()...)
		if err = errors.Join(err, s.watch(30*time.Second)); err != nil {
			return err
		}
	}
	healed := time.Now()
	err := s.Eventually("a current backup", 6*time.Minute, func() error {
		if until := s.restorableUntil(); !until.After(healed) {
			return fmt.Errorf("it is restorable until %v: %+v", until, s.health())
		}
		return nil
	})
	if s.t.Logf("checked %d restorable times", s.checks); s.checks < 20 {
		s.t.Errorf("the run has checked only %d restorable times", s.checks)
	}
	return errors.Join(err, s.watch(10*time.Second))
}

// health returns the report of the node that has read the location.
func (c testCluster) health() (state activity.BackupState) {
	c.t.Helper()
	for _, report := range c.reports() {
		if report.Backup.Checked && !report.Backup.RestorableUntil.Before(state.RestorableUntil) {
			state = report.Backup
		}
	}
	return state
}

func (c testCluster) restorableUntil() time.Time { c.t.Helper(); return c.health().RestorableUntil }

// watch checks the invariant every few seconds.
func (s *simulation) watch(d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(3*time.Second + time.Duration(s.Random.IntN(2000))*time.Millisecond)
		if until := s.restorableUntil(); !until.IsZero() && time.Since(s.damaged) > detectionTime {
			if err := s.check(until); err != nil {
				return fmt.Errorf("%w: at %v the cluster reports %v as restorable, but %w", errInvariant, time.Now().UTC(), until, err)
			}
		}
	}
	return nil
}

// check restores the newest data, and also the state at the reported time if the archive accepts that.
func (s *simulation) check(until time.Time) error {
	s.checks++
	if until.After(time.Now()) {
		return errors.New("that is in the future")
	}
	from, want := s.location.snapshot(s.t), s.load.before(until)
	defer from.Close()
	times := []time.Time{{}}
	if _, err := from.Resolve(s.t.Context(), archive.Selection{At: until}); err == nil {
		times = append(times, until)
	}
	for _, at := range times {
		got, err := s.restoreCounts(from, at)
		if _, damaged := errors.AsType[*archive.DamageError](err); damaged && !at.IsZero() && !s.damaged.IsZero() {
			continue // a new backup cannot bring back the log of an earlier one
		}
		if err != nil {
			return fmt.Errorf("a restore at %v fails: %w", at, err)
		}
		for i := range got {
			if got[i] < want[i] {
				return fmt.Errorf("a restore at %v has %v writes, and %v were acknowledged", at, got, want)
			}
		}
	}
	return nil
}

func TestSimulation(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates a cluster for several minutes")
	}
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			if err := simulate(t, seed); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestSimulationCatchesBugs(t *testing.T) {
	if testing.Short() || !fault.Enabled {
		t.Skip("simulates clusters, and needs the build tag faults")
	}
	for name, bug := range map[string]fault.Fault{
		"damage ignored": fault.IgnoreBackupDamage, "wrong clock trusted": fault.TrustBackupClock, "entry times trusted": fault.TrustEntryTime,
	} {
		t.Run(name, func(t *testing.T) {
			if !slices.ContainsFunc([]uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, func(seed uint64) bool {
				err := simulate(t, seed, bug)
				t.Logf("seed %d: %v", seed, err)
				return errors.Is(err, errInvariant)
			}) {
				t.Error("no run detects the bug")
			}
		})
	}
}
