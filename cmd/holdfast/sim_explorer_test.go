package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var explore = flag.Bool("explore", false, "run -seeds plans in TestClusterExplore, starting at -seed")

var onePlan = flag.String("plan", "", "plan for TestClusterPlan to replay, as printed by a failure")

// explorer is a coverage-guided search for failing simulation runs. Each run either uses a new seed
// or varies an earlier plan that increased coverage.
type explorer struct {
	random   *rand.Rand // guarded by mu
	unguided bool       // if set, coverage is ignored and seeds are tried in order, as a baseline
	started  time.Time
	used     time.Duration // CPU time at the start

	mu      sync.Mutex // guards the following fields
	next    uint64     // the next unused seed
	seen    map[eventPair]bool
	corpus  []*corpusEntry
	runs    int
	newest  int           // last run that found a new pair
	virtual time.Duration // total virtual time of all runs
}

// corpusEntry is a plan that produced new event pairs. round is the round of faults in which the
// first new pair occurred.
type corpusEntry struct {
	plan  simPlan
	round int
	found int // number of new pairs
	tried int // number of plans derived from this one
}

func newExplorer(first uint64) *explorer {
	return &explorer{
		random: rand.New(rand.NewPCG(first, 1)), next: first, seen: make(map[eventPair]bool), started: time.Now(), used: cpuTime(),
	}
}

// choose returns the next plan. Half of all runs use fresh seeds, to avoid local maxima.
func (e *explorer) choose() simPlan {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.unguided || len(e.corpus) == 0 || e.random.IntN(2) == 0 {
		e.next++
		return simPlan{seed: e.next - 1}
	}
	best := slices.MaxFunc(e.corpus, func(a, b *corpusEntry) int { return a.found*(1+b.tried) - b.found*(1+a.tried) })
	best.tried++
	return best.plan.fork(best.round, e.random.Uint64N(1_000_000))
}

// learn records a run's event pairs and returns how many were new.
func (e *explorer) learn(p simPlan, took time.Duration, met map[eventPair]int) (found int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.runs++
	e.virtual += took
	first := maxRounds
	for s, round := range met {
		if !e.seen[s] {
			e.seen[s] = true
			found++
			first = min(first, round)
		}
	}
	if found > 0 {
		e.newest = e.runs
		e.corpus = append(e.corpus, &corpusEntry{plan: p, round: max(first, 1), found: found})
	}
	return found
}

func (e *explorer) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	took, used := time.Since(e.started), cpuTime()-e.used
	return fmt.Sprintf("%d runs in %v: %.2f simulated hours, %.2f per minute, %.2f per CPU minute; "+
		"%d distinct event pairs, the newest in run %d; %d plans added coverage", e.runs, took.Round(time.Second),
		e.virtual.Hours(), e.virtual.Hours()/took.Minutes(), e.virtual.Hours()/used.Minutes(), len(e.seen), e.newest, len(e.corpus))
}

// run executes plans in parallel. It stops after the given number of runs, or at the first failure.
func (e *explorer) run(t *testing.T, runs int, f injectedBugs) (failure error) {
	t.Helper()
	var workers sync.WaitGroup
	var mu sync.Mutex // guards failure and runs
	more := func() bool {
		mu.Lock()
		defer mu.Unlock()
		runs--
		return runs >= 0 && failure == nil
	}
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for more() {
				p := e.choose()
				t.Run(p.String(), func(t *testing.T) {
					r := simulate(t, p, f)
					e.learn(p, r.took, r.pairs)
					if r.err != nil {
						mu.Lock()
						defer mu.Unlock()
						failure = errors.Join(failure, r.err)
					}
				})
			}
		})
	}
	workers.Wait()
	return failure
}

const progressPeriod = time.Minute

// TestClusterExplore runs the coverage-guided simulation.
func TestClusterExplore(t *testing.T) {
	if !*explore {
		t.Skip("slow; run make sim")
	}
	e := newExplorer(*simFirst)
	ticker := time.NewTicker(progressPeriod)
	done := make(chan struct{})
	var telling sync.WaitGroup
	telling.Go(func() {
		for {
			select {
			case <-ticker.C:
				fmt.Fprintln(os.Stdout, e)
			case <-done:
				return
			}
		}
	})
	err := e.run(t, *simSeeds, injectedBugs{})
	ticker.Stop()
	close(done)
	telling.Wait()
	fmt.Fprintln(os.Stdout, e)
	reportRun(t, err)
}

// TestClusterPlan replays one plan.
func TestClusterPlan(t *testing.T) {
	if *onePlan == "" {
		t.Skip("no -plan")
	}
	p, err := parsePlan(*onePlan)
	if err != nil {
		t.Fatal(err)
	}
	reportRun(t, simulate(t, p, injectedBugs{}).err)
}

// The more coverage a plan added, the more often the explorer derives new plans from it.
func TestExplorer(t *testing.T) {
	e := newExplorer(10)
	one, two := eventPair{"a", "b", false}, eventPair{"b", "c", false}
	if p := e.choose(); p.String() != "10" {
		t.Errorf("the first plan is %s, want 10", p)
	}
	if found := e.learn(simPlan{seed: 10}, time.Hour, map[eventPair]int{one: 2, two: 3}); found != 2 {
		t.Errorf("learn = %d, want 2 new kinds", found)
	}
	if found := e.learn(simPlan{seed: 11}, time.Hour, map[eventPair]int{one: 1}); found != 0 || len(e.corpus) != 1 {
		t.Errorf("learn = %d with %d leads, want nothing new", found, len(e.corpus))
	}
	e.learn(simPlan{seed: 12}, time.Hour, map[eventPair]int{{"c", "d", true}: 4})
	chosen := make(map[uint64]int)
	for range 400 {
		if p := e.choose(); len(p.reseeds) > 0 {
			chosen[p.seed]++
			if want := map[uint64]int{10: 2, 12: 4}[p.seed]; p.reseeds[0].round != want {
				t.Fatalf("%s forks at round %d, want %d", p, p.reseeds[0].round, want)
			}
		}
	}
	if ratio := float64(chosen[10]) / float64(chosen[12]); ratio < 1.5 || ratio > 2.5 {
		t.Errorf("forks by seed = %v, want twice as many of seed 10", chosen)
	}
	e.unguided = true
	if a, b := e.choose(), e.choose(); len(a.reseeds)+len(b.reseeds) > 0 || b.seed != a.seed+1 {
		t.Errorf("unguided search chose %s and %s", a, b)
	}
}

var efficiencyRuns = flag.Int("efficiency-runs", 0, "maximum number of runs per injected bug in TestExplorerEfficiency; 0 skips the test")

func efficiencySeeds() []uint64 { return []uint64{1000, 2000, 3000} }

// TestExplorerEfficiency prints how many runs it takes to detect each injected bug, with and
// without coverage guidance.
func TestExplorerEfficiency(t *testing.T) {
	if *efficiencyRuns == 0 {
		t.Skip("slow; run make sim-efficiency")
	}
	for _, bug := range bugCases() {
		t.Run(bug.name, func(t *testing.T) {
			bug.bugs.requireBuildTag(t)
			for _, plain := range []bool{true, false} {
				var took []string
				for _, first := range efficiencySeeds() {
					e := newExplorer(first)
					e.unguided = plain
					missed := ""
					if e.run(t, *efficiencyRuns, bug.bugs) == nil {
						missed = "none in "
					}
					took = append(took, missed+fmt.Sprint(e.runs))
				}
				fmt.Fprintf(os.Stdout, "%s: caught in run %s, unguided: %v\n", bug.name, strings.Join(took, ", "), plain)
			}
		})
	}
}
