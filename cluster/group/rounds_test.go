package group

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func newTestRounds(tb testing.TB) *RoundScheduler {
	tb.Helper()
	s := NewRoundScheduler()
	tb.Cleanup(s.Close)
	return s
}

// roundGroup is a pipeline with other voters whose entries the test applies.
type roundGroup struct {
	t        *testing.T
	pipeline *proposalPipeline
	log      *fakeProposer
	results  []error
}

// newBusyRound returns groups that share a scheduler. The first has lightLoad entries in flight.
func newBusyRound(t *testing.T, count int) []*roundGroup {
	t.Helper()
	rounds := newTestRounds(t)
	var groups []*roundGroup
	for range count {
		p, log := newTestPipeline(rounds, false)
		groups = append(groups, &roundGroup{t: t, pipeline: p, log: log})
	}
	groups[0].propose(lightLoad, 1)
	groups[0].want("under light load", slices.Repeat([]int{1}, lightLoad)...)
	return groups
}

func (g *roundGroup) propose(batches, size int) {
	g.t.Helper()
	for range batches {
		done := func(err error) { g.results = append(g.results, err) }
		if err := g.pipeline.enqueue(1, proposal{batch: make([]byte, size), done: done}); err != nil {
			g.t.Fatal(err)
		}
	}
}

// submitted returns the entries after the Open entry.
func (g *roundGroup) submitted() []entry {
	synctest.Wait()
	g.pipeline.mu.Lock()
	defer g.pipeline.mu.Unlock()
	return slices.Clone(g.log.entries[1:])
}

func (g *roundGroup) applyAll() {
	for _, e := range g.submitted() {
		g.pipeline.applied(e, resultApplied)
	}
}

// want checks the number of batches in each submitted entry.
func (g *roundGroup) want(when string, batches ...int) {
	g.t.Helper()
	var got []int
	for _, e := range g.submitted() {
		got = append(got, len(e.batches))
	}
	if !slices.Equal(got, batches) {
		g.t.Fatalf("batches per entry %s = %v, want %v", when, got, batches)
	}
}

// No time passes in this test, so no step depends on a timer.
func TestRoundCollectsProposalsOfAllGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := newBusyRound(t, 3)
		a, b, c := groups[0], groups[1], groups[2]
		b.propose(5, 1)
		c.propose(7, 1)
		b.want("during the first round")
		a.applyAll()
		b.want("after the first round", 5)
		c.want("after the first round", 7)

		b.propose(2, 1)
		b.applyAll()
		b.want("while the second round has an unresolved entry", 5)
		c.applyAll()
		b.want("after the second round", 5, 2)

		b.applyAll()
		c.propose(1, 1)
		c.want("on an idle node", 7, 1)
	})
}

func TestStuckGroupDelaysOneRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := newBusyRound(t, 2)
		stuck, other := groups[0], groups[1]
		other.propose(lightLoad, 1)
		time.Sleep(lightLoad*waitPerEntry - time.Nanosecond)
		other.want("before the round is overdue")
		time.Sleep(time.Nanosecond)
		other.want("when the round is overdue", lightLoad)

		other.propose(2, 1)
		stuck.applyAll()
		other.want("after late results of an earlier round", lightLoad)
		other.applyAll()
		other.want("after its own round", lightLoad, 2)
	})
}

func TestFullEntryDoesNotWaitForRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newBusyRound(t, 2)[1]
		g.propose(2, maxEntryBytes/2)
		g.want("during a round", 2)
	})
}

// A handover submits the proposals that wait for a round. After lost leadership they are rejected,
// and the next round must not submit them.
func TestEpochEndsBeforeRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := newBusyRound(t, 3)
		draining, deposed := groups[1], groups[2]
		draining.log.err = raft.ErrLeadershipLost
		draining.propose(2, 1)
		deposed.propose(1, 1)
		draining.pipeline.end(true, noFailure)
		deposed.pipeline.end(false, noFailure)
		groups[0].applyAll()
		draining.want("of a drained epoch", 2)
		deposed.want("of a lost epoch")
		if len(deposed.results) != 1 || !errors.Is(deposed.results[0], ErrNotOwner) {
			t.Errorf("results of a lost epoch = %v, want ErrNotOwner", deposed.results)
		}
	})
}
