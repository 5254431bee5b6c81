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
	return ExploreBy(first, next, func(s State) State { return s })
}

// ExploreBy is like Explore, but visits only the first of all states that have the same key.
func ExploreBy[State, Key comparable](first State, next func(State) []Transition[State], key func(State) Key) Result {
	origins := []origin{{}} // in the order in which the states were found
	seen := map[Key]struct{}{key(first): {}}
	var level, following []State // only two levels of the search are kept in memory
	visited := int32(0)
	for level = []State{first}; len(level) > 0; level, following = following, level[:0] {
		for _, state := range level {
			steps := next(state)
			for i := range steps {
				step, from := &steps[i], origin{visited, int32(i)}
				if step.Violation != "" {
					_, path := replay(first, next, origins, from)
					return Result{len(origins), step.Violation, path}
				}
				k := key(step.To)
				if _, ok := seen[k]; !ok {
					seen[k] = struct{}{}
					following, origins = append(following, step.To), append(origins, from)
				}
			}
			visited++
		}
	}
	return Result{States: len(origins)}
}

// origin identifies a transition by the index of its state, and its own index among that state's.
type origin struct{ state, step int32 }

// replay returns the target of a transition and the path to it.
func replay[State comparable](first State, next func(State) []Transition[State], origins []origin, last origin) (State, []string) {
	state, path := first, []string(nil)
	if last.state > 0 {
		state, path = replay(first, next, origins, origins[last.state])
	}
	step := next(state)[last.step]
	return step.To, append(path, step.String())
}
