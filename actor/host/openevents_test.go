package host

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Open events are compared with a slice, also while those that are returned are removed.
func TestOpenEventsBehaveLikeASlice(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var open openEvents
	var model []*event
	for step := range 2000 {
		switch rng.IntN(5) {
		case 0, 1, 2:
			ev := new(event)
			open.add(ev)
			model = append(model, ev)
		case 3:
			if len(model) > 0 {
				i := rng.IntN(len(model))
				open.remove(model[i])
				open.remove(model[i]) // nothing
				model = slices.Delete(model, i, i+1)
			}
		case 4:
			for ev := range open.all() {
				if rng.IntN(2) == 0 {
					open.remove(ev)
					model = slices.DeleteFunc(model, func(other *event) bool { return other == ev })
				}
			}
		}
		if got := slices.Collect(open.all()); !slices.Equal(got, model) || open.empty() != (len(model) == 0) {
			t.Fatalf("step %d: %d events are open, want %d in the order in which they began", step, len(got), len(model))
		}
	}
}
