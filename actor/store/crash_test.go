package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// storeVariant wraps Apply and Sync, so that tests can inject bugs for the checker to find.
type storeVariant struct {
	apply func(*Store, *applyCall) error
	sync  func(*Store) error
}

func correctVariant() storeVariant {
	return storeVariant{
		apply: func(s *Store, c *applyCall) error { return s.Apply(c.shard, c.encoded(), c.index, c.header) },
		sync:  (*Store).Sync,
	}
}

// crashPoint is a disk image after a simulated power loss.
type crashPoint struct {
	disk    *vfs.MemFS
	durable int // Apply calls synced before the crash
	started int // Apply calls started
}

// crashRecorder captures disk images just before random writes and syncs.
type crashRecorder struct {
	disk    *vfs.MemFS
	durable atomic.Int64
	started atomic.Int64

	mu      sync.Mutex // guards the following fields
	random  *rand.Rand
	percent int // percentage of unsynced data that survives
	points  []crashPoint
}

const maxCrashPoints = 12

func (r *crashRecorder) maybeCrash(op errorfs.Op) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	chance := 1
	switch op.Kind {
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo, errorfs.OpRename, errorfs.OpCreate:
		chance = 10
	default:
	}
	if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && len(r.points) < maxCrashPoints && r.random.IntN(100) < chance {
		r.captureLocked()
	}
	return nil
}

func (r *crashRecorder) captureLocked() {
	p := crashPoint{durable: int(r.durable.Load())}
	p.disk = r.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: r.percent, RNG: r.random})
	p.started = int(r.started.Load())
	r.points = append(r.points, p)
}

// crashStride leaves gaps between log indexes, so that a store variant can split one Apply into several.
const crashStride = 10

// recordCrashes runs random Apply and Sync calls, and returns the calls and the captured images.
func recordCrashes(tb testing.TB, seed uint64, percent int, v storeVariant) ([]*applyCall, []crashPoint) {
	tb.Helper()
	random := rand.New(rand.NewPCG(seed, 4))
	r := &crashRecorder{disk: vfs.NewCrashableMem(), random: rand.New(rand.NewPCG(seed, 5)), percent: percent}
	store := openTestStore(tb, errorfs.Wrap(r.disk, errorfs.InjectorFunc(r.maybeCrash)))
	gen := newBatchGenerator(random)
	gen.valueBytes = 6 << 10 // so that memtables fill and are flushed
	var calls []*applyCall
	for i := range 150 {
		call := gen.call(uint64(i+1) * crashStride)
		calls = append(calls, call)
		r.started.Add(1)
		if err := v.apply(store, call); err != nil {
			tb.Fatal(err)
		}
		if gen.chance(5) {
			if err := v.sync(store); err != nil {
				tb.Fatal(err)
			}
			r.durable.Store(int64(len(calls)))
		}
	}
	r.mu.Lock()
	r.captureLocked()
	points := r.points
	r.points = slices.Grow(points, maxCrashPoints) // stop capturing
	r.mu.Unlock()
	if err := store.Close(); err != nil {
		tb.Fatal(err)
	}
	return calls, points
}

// checkCrash verifies that a disk image reflects a prefix of the Apply calls. The prefix must
// include every synced call.
func checkCrash(calls []*applyCall, p crashPoint) error {
	store, err := Open(Config{Dir: "state", FS: p.disk, InitialShards: testShards})
	if err != nil {
		return err
	}
	defer store.Close()
	var last uint64
	for shard := range uint32(testShards) {
		index, _, err := store.Position(shard)
		if err != nil {
			return err
		}
		last = max(last, index)
	}
	n := int(last / crashStride)
	if n < p.durable || n > p.started {
		return fmt.Errorf("the state has %d calls, want %d to %d", n, p.durable, p.started)
	}
	model := newStoreModel()
	for _, call := range calls[:n] {
		model.apply(call)
	}
	if err := checkStore(store, model); err != nil {
		return fmt.Errorf("not the state after %d calls: %w", n, err)
	}
	return nil
}

func TestCrashPreservesSyncedPrefix(t *testing.T) {
	seeds := uint64(4)
	if testing.Short() {
		seeds = 2
	}
	for _, percent := range []int{0, 50, 100} {
		lost := 0
		for seed := range seeds {
			calls, points := recordCrashes(t, seed, percent, correctVariant())
			for i, p := range points {
				if err := checkCrash(calls, p); err != nil {
					t.Errorf("seed %d, %d %% of unsynced data kept, crash %d: %v", seed, percent, i, err)
				}
				if p.durable < p.started {
					lost++
				}
			}
		}
		if lost == 0 {
			t.Errorf("%d %%: no crash had anything to lose", percent)
		}
	}
}

func TestCheckCrashCatchesBrokenVariants(t *testing.T) {
	noSync := correctVariant()
	noSync.sync = func(*Store) error { return nil }
	torn := correctVariant()
	torn.apply = func(s *Store, c *applyCall) error {
		batches := c.encoded()
		half := len(batches) / 2
		if err := s.Apply(c.shard, batches[:half], c.index-crashStride/2, c.header); err != nil {
			return err
		}
		if err := s.Sync(); err != nil { // so that a crash can come in between
			return err
		}
		return s.Apply(c.shard, batches[half:], c.index, c.header)
	}
	for what, v := range map[string]storeVariant{"a Sync that does not sync": noSync, "an Apply in two steps": torn} {
		caught := false
		for seed := range uint64(6) {
			calls, points := recordCrashes(t, seed, 0, v)
			caught = caught || slices.ContainsFunc(points, func(p crashPoint) bool { return checkCrash(calls, p) != nil })
		}
		if !caught {
			t.Errorf("checkCrash accepts %s", what)
		}
	}
}
