package spec

import (
	"fmt"
	"strings"
)

// Step is a way from a state to the next.
type Step[State comparable] struct {
	Event
	To State
	// Wrong says what must not happen in this step, if it does; "" is right.
	Wrong string
}

// Event is what happens in a step: a text with places for up to three numbers. There are millions, so it is made only to be read.
type Event struct {
	text    string
	numbers [3]int8
}

func event(text string, numbers ...int8) (e Event) {
	e.text = text
	copy(e.numbers[:], numbers)
	return e
}

// String implements fmt.Stringer.
func (e Event) String() string {
	places := make([]any, strings.Count(e.text, "%d"))
	for i := range places {
		places[i] = e.numbers[i]
	}
	return fmt.Sprintf(e.text, places...)
}

// Result is what a search has found.
type Result struct {
	States int      // that can be reached
	Wrong  string   // what can go wrong; "" = nothing
	Trace  []string // the shortest way there
}

// Explore visits every state that can be reached from the first, the nearest first, until something is wrong.
func Explore[State comparable](first State, next func(State) []Step[State]) Result {
	states := []State{first}
	from := []int32{0} // index of the state before
	seen := map[State]struct{}{first: {}}
	for i := 0; i < len(states); i++ {
		for _, step := range next(states[i]) {
			if step.Wrong != "" {
				return Result{len(states), step.Wrong, append(trace(states, from, i, next), step.String())}
			}
			if _, ok := seen[step.To]; !ok {
				seen[step.To] = struct{}{}
				states, from = append(states, step.To), append(from, int32(i))
			}
		}
	}
	return Result{States: len(states)}
}

// trace returns the events that lead to a state.
func trace[State comparable](states []State, from []int32, to int, next func(State) []Step[State]) []string {
	if to == 0 {
		return nil
	}
	before := int(from[to])
	for _, step := range next(states[before]) {
		if step.To == states[to] {
			return append(trace(states, from, before, next), step.String())
		}
	}
	panic("spec: a state was reached by no step")
}
