package handlertest

import (
	"slices"
	"testing"
)

// A failure is a program, its history, and one violation in that history.
type failure struct {
	violation

	program program
	history history
}

// size orders programs from simple to complex.
func (p program) size() int { return len(p.String()) }

// simplifications returns programs that are smaller than p by one change.
func (p program) simplifications() (all []program) {
	add := func(change func(*program)) {
		q := decode[program](marshal(p))
		if change(&q); q.size() < p.size() && len(q.Handlers) > 0 {
			all = append(all, q)
		}
	}
	add(func(q *program) { q.RPC = false })
	add(func(q *program) { q.Via = "" })
	add(func(q *program) { q.Local = false })
	add(func(q *program) { q.Relay = false })
	add(func(q *program) { q.Command = "" })
	add(func(q *program) { q.FaultAt = 0 })
	for i, h := range p.Handlers {
		add(func(q *program) { q.Handlers = q.Handlers[i : i+1] })
		add(func(q *program) { q.Handlers = slices.Delete(q.Handlers, i, i+1) })
		add(func(q *program) { q.Handlers[i].Delay, q.FaultAt = 0, max(0, q.FaultAt-h.Delay) })
		for n := len(h.Steps); n > 0; n /= 2 {
			for j := 0; j+n <= len(h.Steps); j += n {
				add(func(q *program) { q.Handlers[i].Steps = slices.Delete(q.Handlers[i].Steps, j, j+n) })
			}
		}
	}
	return all
}

// shrink repeatedly replaces each failing program with a smaller one that violates the same rule.
// The function run executes programs and returns their failures. All candidates go into one call of
// run, because starting a cluster is expensive.
func shrink(failures []failure, run func([]program) [][]failure) {
	const attempts = 2 // a failure may depend on scheduling
	misses := make([]int, len(failures))
	for {
		var candidates []program
		var origins []int
		for i, f := range failures {
			if misses[i]++; misses[i] > attempts {
				continue
			}
			for _, p := range f.program.simplifications() {
				candidates, origins = append(candidates, p), append(origins, i)
			}
		}
		if len(candidates) == 0 {
			return
		}
		for candidate, found := range run(candidates) {
			i := origins[candidate]
			for _, f := range found {
				if f.Rule == failures[i].Rule && f.program.size() < failures[i].program.size() {
					failures[i], misses[i] = f, 0
				}
			}
		}
	}
}

func TestShrink(t *testing.T) {
	// In this fake, a handler with both a call and an abort violates ruleOnce. Every program also
	// violates ruleSocket, which shrink must ignore.
	run := func(programs []program) [][]failure {
		found := make([][]failure, len(programs))
		for i, p := range programs {
			found[i] = []failure{{violation: violation{Rule: ruleSocket}, program: p}}
			for _, h := range p.Handlers {
				if slices.Contains(h.Steps, stepCall) && slices.Contains(h.Steps, stepAbort) {
					found[i] = append(found[i], failure{violation: violation{Rule: ruleOnce}, program: p})
				}
			}
		}
		return found
	}
	failures := []failure{{violation: violation{Rule: ruleOnce}, program: program{Target: targetJS, RPC: true, FaultAt: 9, Handlers: []handler{
		{On: onRequest, Steps: []step{stepPut, stepCall}},
		{On: onMessage, Delay: 5, Steps: []step{stepSQL, stepCall, stepTimer, stepSend, stepAbort}},
	}}}}
	shrink(failures, run)
	if got, want := failures[0].program.String(), `{"target":"js","handlers":[{"on":"message","steps":["call","abort"]}]}`; got != want {
		t.Errorf("shrunk to %s, want %s", got, want)
	}
}
