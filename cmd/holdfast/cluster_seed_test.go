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

// Which simulations run.
var (
	simSeeds = flag.Int("seeds", 12, "how many seeds the simulations of clusters run")
	simFirst = flag.Uint64("seed", 0, "the first seed of the simulations of clusters")
	days     = flag.Bool("days", false, "run the suite's cases in which days pass on clusters, too")
)

// growthEvery is how many seeds there are for one that plays with a growing cluster.
const growthEvery = 8

// fewSeeds run where everything is slow.
const fewSeeds = 3

// played is what came of a play.
type played struct {
	err  error            // what the closing checks found
	took time.Duration    // of the cluster's time
	met  map[sequence]int // with the rounds in which it came first
}

// simulate plays what the plan says.
func simulate(t *testing.T, by plan, f flaws) played {
	t.Helper()
	play := (*plot).threeNodes
	if by.seed%growthEvery == 0 {
		play = (*plot).growth
	}
	r := stage(t, by, f, play)
	if r.err != nil {
		r.err = fmt.Errorf("%w\nonce more: make sim PLAN=%s", r.err, by)
	}
	return r
}

// perform plays a plot and returns what the closing checks find.
func perform(t *testing.T, seed uint64, f flaws, play func(*plot) error) error {
	t.Helper()
	return stage(t, plan{seed: seed}, f, play).err
}

// stage plays a plot by the dice of a plan.
func stage(t *testing.T, by plan, f flaws, play func(*plot) error) (r played) {
	t.Helper()
	logs := &trace{}
	w := newWatchdog(func() string {
		return fmt.Sprintf("%s, seed %d, plan %s (node logs: %s)", t.Name(), by.seed, by, (&playError{trace: logs}).keep(t))
	})
	defer w.watchOutside()()
	clustertest.Bubble(t, func(t *testing.T) {
		t.Cleanup(w.watchInside())
		s := newSimulation(t, by.seed, f)
		s.trace = logs
		defer s.Close()
		p := &plot{sim: s, plan: by}
		err := play(p)
		if p.load != nil {
			err = errors.Join(err, s.closing(p.load))
		}
		known, refused, unknown := s.ledger.counts()
		t.Logf("what happened:\n%s", p)
		t.Logf("%d calls have known answers, %d were refused, %d are unknown", known, refused, unknown)
		if err != nil {
			err = &playError{fmt.Errorf("plan %s: %w\n%s", by, err, p), s.trace}
		}
		r = played{err: err, took: time.Since(s.begun), met: s.coverage.sequences()}
	})
	return r
}

// alone plays a plot without clients or closing checks, and returns its story.
func alone(t *testing.T) (story string) {
	t.Helper()
	if err := perform(t, 0, flaws{}, func(p *plot) error {
		err := p.sim.Form("a", "b", "c")
		p.troubles(p.plan.rounds(plotFaults))
		story = p.String()
		return err
	}); err != nil {
		t.Error(err)
	}
	return story
}

// A seed repeats itself: the same happens to the same nodes at the same times.
func TestClusterSeedRepeats(t *testing.T) {
	t.Parallel()
	if first, second := alone(t), alone(t); first != second {
		t.Errorf("the same seed plays\n%s\nand then\n%s", first, second)
	}
}

// A play that fails tells how a shard lost its owner, and leaves what all nodes logged.
func TestClusterFailureIsExplained(t *testing.T) {
	t.Parallel()
	err := perform(t, 1, flaws{}, func(p *plot) error {
		if err := p.sim.Form("a", "b", "c"); err != nil {
			return err
		}
		for _, name := range p.sim.Names() {
			p.apart(name)
		}
		time.Sleep(ownerless)
		return p.sim.reowned()
	})
	failed, ok := errors.AsType[*playError](err)
	if !ok {
		t.Fatalf("a cluster without any connection: %v, want a playError", err)
	}
	file := failed.keep(t)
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

// complain fails the test if there is an error, and leaves the trace of the play.
func complain(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if failed, ok := errors.AsType[*playError](err); ok {
		t.Errorf("%v\nwhat all nodes logged is in %s", err, failed.keep(t))
		return
	}
	t.Error(err)
}

// Clusters in which something goes wrong all the time keep every promise.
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
			complain(t, simulate(t, plan{seed: seed}, flaws{}).err)
		})
	}
}

// A cluster that grows and shrinks under load fails no request.
func TestClusterGrowth(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, flaws{})
		defer s.Close()
		p := &plot{sim: s, quiet: true}
		err := p.growth()
		if err = errors.Join(err, s.closing(p.load)); err != nil {
			t.Errorf("%v\n%s", err, p)
		}
		t.Log("took", time.Since(s.begun))
	})
}
