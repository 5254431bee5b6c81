package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// simPlan determines the random choices of a simulation run. A run can be replayed from the plan's text
// form. For example, "17+3:42" starts with seed 17 and switches to seed 42 after three rounds of faults.
type simPlan struct {
	seed    uint64
	reseeds []reseed // in round order
}

// reseed switches to a new seed after a number of rounds.
type reseed struct {
	round int
	seed  uint64
}

const (
	// roundsAfterReseed is the minimum number of rounds with the last seed.
	roundsAfterReseed = 3
	// maxRounds limits the length of a run.
	maxRounds = 12
)

func (p simPlan) String() string {
	text := strconv.FormatUint(p.seed, 10)
	for _, t := range p.reseeds {
		text += fmt.Sprintf("+%d:%d", t.round, t.seed)
	}
	return text
}

func parsePlan(text string) (simPlan, error) {
	parts := strings.Split(text, "+")
	seed, err := strconv.ParseUint(parts[0], 10, 64)
	p := simPlan{seed: seed}
	last := 0
	for _, part := range parts[1:] {
		t := reseed{}
		if _, scanned := fmt.Sscanf(part, "%d:%d", &t.round, &t.seed); err == nil {
			err = scanned
		}
		if err == nil && (t.round <= last || t.round > maxRounds) {
			err = fmt.Errorf("round %d after round %d", t.round, last)
		}
		last = t.round
		p.reseeds = append(p.reseeds, t)
	}
	if err != nil || p.String() != text {
		return simPlan{}, fmt.Errorf("plan %q: want a form like 17 or 17+3:42: %w", text, err)
	}
	return p, nil
}

// fork returns a plan that matches p for the given number of rounds and then uses seed.
func (p simPlan) fork(round int, seed uint64) simPlan {
	kept := slices.DeleteFunc(slices.Clone(p.reseeds), func(t reseed) bool { return t.round >= round })
	return simPlan{seed: p.seed, reseeds: append(kept, reseed{round, seed})}
}

// rounds returns the number of fault rounds to run. That is normally the wanted number, but a run
// is extended, up to maxRounds, so that its last seed gets roundsAfterReseed rounds.
func (p simPlan) rounds(wanted int) int {
	if len(p.reseeds) == 0 {
		return wanted
	}
	return min(max(wanted, p.reseeds[len(p.reseeds)-1].round+roundsAfterReseed), maxRounds)
}

// seedAt returns the seed that takes over at round, if any.
func (p simPlan) seedAt(round int) (seed uint64, ok bool) {
	for _, t := range p.reseeds {
		if t.round == round {
			return t.seed, true
		}
	}
	return 0, false
}

func TestPlan(t *testing.T) {
	p := simPlan{seed: 17}.fork(3, 42).fork(5, 7)
	if got := p.String(); got != "17+3:42+5:7" {
		t.Errorf("plan = %s, want 17+3:42+5:7", got)
	}
	for _, text := range []string{"17", "17+3:42+5:7"} {
		if p, err := parsePlan(text); err != nil || p.String() != text {
			t.Errorf("parsePlan(%q) = %v, %v", text, p, err)
		}
	}
	for _, text := range []string{"", "x", "17+", "17+3", "17+3:1+3:2", "17+0:1", "17+13:1", "17 ", "+3:1"} {
		if p, err := parsePlan(text); err == nil {
			t.Errorf("parsePlan(%q) = %v, want an error", text, p)
		}
	}
	if got := p.fork(4, 1).String(); got != "17+3:42+4:1" {
		t.Errorf("a fork in round 4 = %s, want later reseeds dropped", got)
	}
	if got := p.rounds(6); got != 8 {
		t.Errorf("the run has %d rounds, want 3 after the last reseed", got)
	}
}
