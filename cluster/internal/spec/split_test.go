package spec

import (
	"flag"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var large = flag.Bool("large", false, "also explore the largest split scenarios, which takes minutes")

func exploreSplit(r SplitRules) Result { return ExploreBy(r.First(), r.Next, SplitKey()) }

// The invariants hold with all rules.
func TestSplit(t *testing.T) {
	tests := []struct {
		name     string
		run      bool
		scenario SplitScenario
	}{
		{"crash and lost disk", true, SplitScenario{Nodes: 3, Voters: 3, Splits: 1, Crashes: 1, LostDisks: 1}},
		{"replica replaced", true, SplitScenario{Nodes: 3, Voters: 3, Splits: 1, Adds: 1, Removals: 1, DelaySteps: true}},
		{"one voter and a non-voter", true, SplitScenario{Nodes: 2, Voters: 1, Splits: 1, Adds: 1, Crashes: 1}},
		{"child splits", true, SplitScenario{Nodes: 3, Voters: 3, Splits: 2, ChildSplits: true}},

		{"child splits, lost disk", *exhaustive, SplitScenario{Nodes: 3, Voters: 3, Splits: 2, ChildSplits: true, LostDisks: 1}},
		{"parent splits twice, lost disk", *exhaustive, SplitScenario{Nodes: 3, Voters: 3, Splits: 2, LostDisks: 1}},
		{"fourth voter added", *exhaustive, SplitScenario{Nodes: 4, Voters: 3, Splits: 1, Adds: 1}},
		{
			"fourth voter removed, lost disk", *exhaustive,
			SplitScenario{Nodes: 4, Voters: 4, Splits: 1, Removals: 1, LostDisks: 1, DelaySteps: true},
		},

		{
			"replica replaced, crash and lost disk", *large,
			SplitScenario{Nodes: 3, Voters: 3, Splits: 1, Adds: 1, Removals: 1, Crashes: 1, LostDisks: 1, DelaySteps: true},
		},
		{"replica moved", *large, SplitScenario{Nodes: 4, Voters: 3, Splits: 1, Adds: 1, Removals: 1}},
		{"child splits, replica replaced", *large, SplitScenario{Nodes: 3, Voters: 3, Splits: 2, ChildSplits: true, Adds: 1, Removals: 1}},
		{"child splits, crash", *large, SplitScenario{Nodes: 3, Voters: 3, Splits: 2, ChildSplits: true, Crashes: 1}},
		{"parent splits twice, voter removed", *large, SplitScenario{Nodes: 3, Voters: 3, Splits: 2, Removals: 1}},
	}
	for _, test := range tests {
		if test.run {
			t.Run(test.name, func(t *testing.T) { check(t, exploreSplit(SplitRules{SplitScenario: test.scenario}), true) })
		}
	}
}

// Disabling any one rule breaks the invariant that the rule exists for.
func TestSplitNeedsEveryRule(t *testing.T) {
	var (
		quiet   = SplitScenario{Nodes: 3, Voters: 3, Splits: 1}
		crash   = SplitScenario{Nodes: 3, Voters: 3, Splits: 1, Crashes: 1}
		loss    = SplitScenario{Nodes: 3, Voters: 3, Splits: 1, LostDisks: 1}
		removal = SplitScenario{Nodes: 3, Voters: 3, Splits: 1, Removals: 1}
		delay   = SplitScenario{Nodes: 4, Voters: 4, Splits: 1, Removals: 1, LostDisks: 1, DelaySteps: true}
		add     = SplitScenario{Nodes: 4, Voters: 3, Splits: 1, Adds: 1}
	)
	tests := map[string]struct {
		scenario SplitScenario
		want     string
	}{
		"SplitWithLaggingVoter": {loss, "no owner"},
		"LeaseDuringSplit":      {quiet, "stale read"},
		"CoverageFromTable":     {quiet, "stale read"},
		"RestartIndexes":        {quiet, "epoch does not increase"},
		"LogBeforeSync":         {crash, "a log but no state"},
		"OpenWhileCovered":      {quiet, "two replicas cover"},
		"WaitForTable":          {quiet, "no owner"},
		"SnapshotWhilePending":  {quiet, "no quorum has"},
		"TruncateWhilePending":  {loss, "no owner"},
		"StepWhilePending":      {removal, "no quorum has"},
		"AcceptStaleStep":       {delay, "no owner"},
		"RecordEarly":           {quiet, "no quorum has"},
		"EmptyNeverVotes":       {loss, "no owner"},
		"StartAtFirstDepth":     {add, "two replicas cover"},
		"ReplayFromStart":       {add, "does not match the log"},
		"ShallowSnapshot":       {add, "two replicas cover"},
	}
	for field := range reflect.TypeFor[SplitRules]().Fields() {
		if field.Anonymous {
			continue
		}
		t.Run(field.Name, func(t *testing.T) {
			test, ok := tests[field.Name]
			if !ok {
				t.Fatal("the injected bug has no test")
			}
			rules := SplitRules{SplitScenario: test.scenario}
			reflect.ValueOf(&rules).Elem().FieldByIndex(field.Index).SetBool(true)
			result := exploreSplit(rules)
			check(t, result, false)
			if !strings.Contains(result.Violation, test.want) {
				t.Errorf("violation = %q, want %q", result.Violation, test.want)
			}
		})
	}
}

// All kinds of events together have too many states to explore, so this test samples random paths.
func TestSplitRandomPaths(t *testing.T) {
	paths := uint64(200)
	if *large {
		paths = 50_000
	} else if *exhaustive {
		paths = 3000
	}
	bothSplits := uint64(0)
	for seed := range paths {
		result, end := randomPath(SplitRules{}, seed)
		if result.Violation != "" {
			check(t, result, true)
			t.Fatalf("seed %d", seed)
		}
		if end.recorded() == maxShards {
			bothSplits++
		}
	}
	t.Logf("%d of %d paths completed both splits", bothSplits, paths)
	if bothSplits < paths/2 {
		t.Error("want at least half")
	}
}

// randomPath takes random transitions until none is left. It allows faults and membership changes
// one by one at random times, because otherwise they would all happen before the first split.
func randomPath(r SplitRules, seed uint64) (Result, SplitState) {
	const meanGap = 10 // transitions between two such events
	random := rand.New(rand.NewPCG(seed, 0))
	r.SplitScenario = SplitScenario{Nodes: 4, Voters: 3 + int8(seed%2), Splits: 2, ChildSplits: seed/2%2 == 1, DelaySteps: true}
	limits := []*int8{&r.Adds, &r.Removals, &r.Removals, &r.Crashes, &r.Crashes, &r.LostDisks}
	random.Shuffle(len(limits), func(i, j int) { limits[i], limits[j] = limits[j], limits[i] })
	var result Result
	for s := r.First(); ; result.States++ {
		steps := r.Next(s)
		if len(limits) > 0 && (len(steps) == 0 || random.IntN(meanGap) == 0) {
			*limits[0]++
			limits = limits[1:]
			continue
		}
		if len(steps) == 0 {
			return result, s
		}
		step := steps[random.IntN(len(steps))]
		if i := slices.IndexFunc(steps, func(t Transition[SplitState]) bool { return t.Violation != "" }); i >= 0 {
			step = steps[i]
		}
		s, result.Violation, result.Trace = step.To, step.Violation, append(result.Trace, step.String())
		if step.Violation != "" {
			return result, s
		}
	}
}
