package spec

import (
	"fmt"
	"strings"
)

// Transition leads from one state to the next.
type Transition[State comparable] struct {
	TransitionLabel
	To State
	// Violation describes the invariant that the transition breaks, if any.
	Violation string
}

// TransitionLabel describes a transition. It is formatted lazily, because a search creates millions.
type TransitionLabel struct {
	text    string
	numbers [3]int8
}

func event(text string, numbers ...int8) (e TransitionLabel) {
	e.text = text
	copy(e.numbers[:], numbers)
	return e
}

// String implements fmt.Stringer.
func (e TransitionLabel) String() string {
	places := make([]any, strings.Count(e.text, "%d"))
	for i := range places {
		places[i] = e.numbers[i]
	}
	return fmt.Sprintf(e.text, places...)
}

// Result is the result of Explore.
type Result struct {
	States    int      // number of states found
	Violation string   // empty if all invariants hold
	Trace     []string // shortest path to the violation
}

// Explore searches all reachable states breadth-first and stops at the first violation.
func Explore[State comparable](first State, next func(State) []Transition[State]) Result {
	states := []State{first}
	from := []int32{0} // index of each state's predecessor
	seen := map[State]struct{}{first: {}}
	for i := 0; i < len(states); i++ {
		for _, step := range next(states[i]) {
			if step.Violation != "" {
				return Result{len(states), step.Violation, append(trace(states, from, i, next), step.String())}
			}
			if _, ok := seen[step.To]; !ok {
				seen[step.To] = struct{}{}
				states, from = append(states, step.To), append(from, int32(i))
			}
		}
	}
	return Result{States: len(states)}
}

func trace[State comparable](states []State, from []int32, to int, next func(State) []Transition[State]) []string {
	if to == 0 {
		return nil
	}
	before := int(from[to])
	for _, step := range next(states[before]) {
		if step.To == states[to] {
			return append(trace(states, from, before, next), step.String())
		}
	}
	panic("spec: no transition leads to a visited state")
}
