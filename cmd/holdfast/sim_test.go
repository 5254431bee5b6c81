package main

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	actorfault "github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	clusterfault "github.com/holdfast-dev/holdfast/cluster/fault"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/internal/wallets"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/placement"
)

// simulation is a cluster that runs in virtual time, together with the checkers that observe it.
type simulation struct {
	*clustersim.Cluster

	// Immutable.
	t           *testing.T
	started     time.Time
	history     *opHistory
	watch       *singleOwnerChecker
	generations *hostGenerations
	bugs        injectedBugs
	trace       *simLog

	coverage  *coverage
	splitting chan string     // receives a node as it passes a stage of a split, if the test is waiting
	walletIDs record.IDSource // set by startLoad

	roomClass atomic.Pointer[string] // new name of class Room, if renamed

	// Settings for nodes started from now on.
	classes func(node string, c map[string]actor.Class) // modifies the classes; may be nil
}

// injectedBugs are deliberate defects that test the checkers.
type injectedBugs struct {
	cluster []clusterfault.Fault
	actor   []actorfault.Fault // bugs in the actor host or the relay
	commit  func(c host.Committer, object actor.ID, ownership uint64, batch []byte, done func(error))
}

// requireBuildTag skips the test if the injected bugs are not compiled in. Call it outside the
// synctest bubble, because skipping inside the bubble does not skip the outer test.
func (f *injectedBugs) requireBuildTag(t *testing.T) {
	t.Helper()
	if len(f.cluster)+len(f.actor) > 0 && !actorfault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}

func newSimulation(t *testing.T, seed uint64, f injectedBugs) *simulation {
	t.Helper()
	s := &simulation{
		t: t, started: time.Now(), history: &opHistory{}, watch: newSingleOwnerChecker(), generations: newHostGenerations(), bugs: f,
		trace: &simLog{}, coverage: newCoverage(), splitting: make(chan string),
	}
	s.Cluster = clustersim.New(t, seed, s.configure)
	s.Network.Interrupted = func(host string, off bool) {
		s.generations.advance(host, off)
		if off {
			s.coverage.nodeStopped(host)
		}
	}
	return s
}

// configure installs the test classes, checkers and injected bugs on a starting node.
func (s *simulation) configure(node string, c *holdfast.Config) {
	c.Log = slog.New(slog.NewTextHandler(s.trace, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", node)
	c.Classes = objects.Classes()
	c.Classes["Probe"] = newProbe(s.watch, node)
	c.Classes["Crasher"] = newCrasher()
	c.Classes["Room"] = actor.Class{New: newRoom}
	c.Classes["Notes"] = actor.Class{New: newNotes}
	c.Classes["TwoStep"] = actor.Class{New: newTwoStepObject}
	c.Classes[wallets.ClassName] = wallets.Class()
	c.Classes["Caller"] = actor.Class{New: newCaller}
	if s.classes != nil {
		s.classes(node, c.Classes)
	}
	extras := internalnode.ExtrasOf(&c.Internal)
	extras.Cluster = func(c *cluster.Config) {
		s.bugs.breakCluster(c)
		s.coverage.watch(node, &c.Events)
		s.watchSplits(node, &c.Events.Events)
	}
	extras.Relay = s.bugs.breakRelay
	extras.Host = func(c *host.Config) {
		s.bugs.breakHost(c)
		c.Committer = s.watched(node, c.Committer)
	}
}

func (s *simulation) watched(node string, c host.Committer) host.Committer {
	watched := watchedCommitter{c, s.watch, node, func(object actor.ID) uint32 { return uint32(placement.ShardOf(object, simMaxShards)) }}
	if s.bugs.commit == nil {
		return watched
	}
	return faultyCommitter{watched, s.bugs.commit}
}

func shardOfObject(object actor.ID) uint32 { return uint32(clustersim.ShardOf(object)) }

var (
	simSeeds = flag.Int("seeds", 12, "number of simulation runs")
	simFirst = flag.Uint64("seed", 0, "first simulation seed")
	days     = flag.Bool("days", false, "also run suite cases that cover days of virtual time on clusters")
)

// One out of every growthEvery simulation runs also resizes the cluster.
const growthEvery = 8

// raceSeeds limits the runs under the race detector.
const raceSeeds = 3

type runResult struct {
	err   error             // the result of the script and the final checks
	took  time.Duration     // virtual time
	pairs map[eventPair]int // maps each event pair to the round in which it first occurred
}

// simulate runs random faults according to a plan.
func simulate(t *testing.T, plan simPlan, f injectedBugs) runResult {
	t.Helper()
	script := (*simDriver).threeNodes
	if plan.seed%growthEvery == 0 {
		script = (*simDriver).growth
	}
	r := runPlan(t, plan, f, script)
	if r.err != nil {
		r.err = fmt.Errorf("%w\nto replay: make sim PLAN=%s", r.err, plan)
	}
	return r
}

// runScenario runs a script and returns the result of the final checks.
func runScenario(t *testing.T, seed uint64, f injectedBugs, script func(*simDriver) error) error {
	t.Helper()
	return runPlan(t, simPlan{seed: seed}, f, script).err
}

// runPlan runs a script in a new simulation with the plan's seeds.
func runPlan(t *testing.T, plan simPlan, f injectedBugs, script func(*simDriver) error) (r runResult) {
	t.Helper()
	logs := &simLog{}
	w := newWatchdog(func() string {
		return fmt.Sprintf("%s, seed %d, plan %s (node logs: %s)", t.Name(), plan.seed, plan, (&runError{trace: logs}).saveLog(t))
	})
	defer w.watchOutside()()
	clustersim.Bubble(t, func(t *testing.T) {
		t.Cleanup(w.watchInside())
		s := newSimulation(t, plan.seed, f)
		s.trace = logs
		defer s.Close()
		p := &simDriver{sim: s, plan: plan}
		err := script(p)
		p.requests.Wait()
		if p.load != nil {
			err = errors.Join(err, s.finish(p.load))
		}
		known, rejected, unknown := s.history.counts()
		t.Logf("fault log:\n%s", p)
		t.Logf("%d operations succeeded, %d were rejected, %d are unknown; %d shards", known, rejected, unknown, s.ShardCount())
		if err != nil {
			err = &runError{fmt.Errorf("plan %s: %w\n%s", plan, err, p), s.trace}
		}
		r = runResult{err: err, took: time.Since(s.started), pairs: s.coverage.pairs()}
	})
	return r
}

// faultLogOfSeed runs seed 0 without clients and returns its fault log.
func faultLogOfSeed(t *testing.T) (text string) {
	t.Helper()
	if err := runScenario(t, 0, injectedBugs{}, func(p *simDriver) error {
		err := p.sim.Form("a", "b", "c")
		p.runFaults(p.plan.rounds(faultRounds))
		text = p.String()
		return err
	}); err != nil {
		t.Error(err)
	}
	return text
}

// A seed always injects the same faults into the same nodes at the same times.
func TestClusterSeedRepeats(t *testing.T) {
	t.Parallel()
	if first, second := faultLogOfSeed(t), faultLogOfSeed(t); first != second {
		t.Errorf("the same seed produced\n%s\nand then\n%s", first, second)
	}
}

// A failed run reports a timeline of the ownerless shard and saves the logs of all nodes.
func TestClusterFailureIsExplained(t *testing.T) {
	t.Parallel()
	err := runScenario(t, 1, injectedBugs{}, func(p *simDriver) error {
		if err := p.sim.Form("a", "b", "c"); err != nil {
			return err
		}
		for _, name := range p.sim.Names() {
			p.isolate(name)
		}
		time.Sleep(maxOwnerless)
		return p.sim.awaitOwners()
	})
	failed, ok := errors.AsType[*runError](err)
	if !ok {
		t.Fatalf("a cluster without any connection: %v, want a runError", err)
	}
	file := failed.saveLog(t)
	defer os.Remove(file)
	trace, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for what, text := range map[string]string{"error": failed.Error(), "trace": string(trace)} {
		for _, want := range []string{"ownership ends", "heartbeat timeout reached", "entering candidate state"} {
			if !strings.Contains(text, want) {
				t.Errorf("the %s does not contain %q:\n%.2000s", what, want, text)
			}
		}
	}
	if want := "a is cut off"; !strings.Contains(failed.Error(), want) {
		t.Errorf("the error does not contain %q:\n%.2000s", want, failed)
	}
}

// reportRun fails the test and saves the run's logs if err is not nil.
func reportRun(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if failed, ok := errors.AsType[*runError](err); ok {
		t.Errorf("%v\nnode logs: %s", err, failed.saveLog(t))
		return
	}
	t.Error(err)
}

// All guarantees hold under continuous random faults.
func TestClusterSeeds(t *testing.T) {
	t.Parallel()
	seeds := *simSeeds
	if underRace {
		seeds = min(seeds, raceSeeds)
	} else if testing.Short() {
		seeds = 1
	}
	for i := range seeds {
		seed := *simFirst + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			reportRun(t, simulate(t, simPlan{seed: seed}, injectedBugs{}).err)
		})
	}
}

// No request fails while a cluster grows and shrinks under load.
func TestClusterGrowth(t *testing.T) {
	if testing.Short() && !underRace {
		t.Skip("slow")
	}
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, injectedBugs{})
		defer s.Close()
		p := &simDriver{sim: s, faultFree: true}
		err := p.growth()
		if err = errors.Join(err, s.finish(p.load)); err != nil {
			t.Errorf("%v\n%s", err, p)
		}
		t.Log("took", time.Since(s.started))
	})
}
