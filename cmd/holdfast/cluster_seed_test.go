package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/clustertest"
)

var (
	simSeeds = flag.Int("seeds", 12, "number of simulation runs")
	simFirst = flag.Uint64("seed", 0, "first simulation seed")
	days     = flag.Bool("days", false, "also run suite cases that cover days of virtual time on clusters")
)

// One in growthEvery seeds resizes the cluster.
const growthEvery = 8

// fewSeeds limits the runs under -short and -race.
const fewSeeds = 3

type runResult struct {
	err   error             // from the final checks
	took  time.Duration     // virtual time
	pairs map[eventPair]int // with the round of first occurrence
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
	clustertest.Bubble(t, func(t *testing.T) {
		t.Cleanup(w.watchInside())
		s := newSimulation(t, plan.seed, f)
		s.trace = logs
		defer s.Close()
		p := &simDriver{sim: s, plan: plan}
		err := script(p)
		if p.load != nil {
			err = errors.Join(err, s.finish(p.load))
		}
		known, refused, unknown := s.history.counts()
		t.Logf("fault log:\n%s", p)
		t.Logf("%d operations succeeded, %d were rejected, %d are unknown", known, refused, unknown)
		if err != nil {
			err = &runError{fmt.Errorf("plan %s: %w\n%s", plan, err, p), s.trace}
		}
		r = runResult{err: err, took: time.Since(s.begun), pairs: s.coverage.pairs()}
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
				t.Errorf("the %s does not say %q:\n%.2000s", what, want, text)
			}
		}
	}
	if want := "a is cut off"; !strings.Contains(failed.Error(), want) {
		t.Errorf("the error does not say %q:\n%.2000s", want, failed)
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
	if testing.Short() || underRace {
		seeds = min(seeds, fewSeeds)
	}
	for i := range seeds {
		seed := *simFirst + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			reportRun(t, simulate(t, simPlan{seed: seed}, injectedBugs{}).err)
		})
	}
}

// A cluster that grows and shrinks under load fails no request.
func TestClusterGrowth(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, injectedBugs{})
		defer s.Close()
		p := &simDriver{sim: s, faultFree: true}
		err := p.growth()
		if err = errors.Join(err, s.finish(p.load)); err != nil {
			t.Errorf("%v\n%s", err, p)
		}
		t.Log("took", time.Since(s.begun))
	})
}
