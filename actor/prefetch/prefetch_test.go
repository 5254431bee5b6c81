package prefetch

import (
	"math/rand/v2"
	"testing"
)

func TestPrefetchAcceptsAnySizeAndDoesNotAllocate(t *testing.T) {
	allocations := testing.AllocsPerRun(1, func() {
		var local [2 * maxBytes]byte
		Value(&local)
		Value[int](nil)
		Value(&struct{}{})
		Slice([]int(nil))
		Slice(make([]struct{}, 3))
		for i := range 130 {
			Slice(local[i : 2*i])
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations, want 0: the argument escapes to the heap", allocations)
	}
}

// BenchmarkColdStruct reads the cache lines of a struct that is not in the cache, in an order that
// depends on their content.
func BenchmarkColdStruct(b *testing.B) {
	const structs, linesPerStruct = 1 << 19, 8
	type line struct {
		next int // the next line of the struct
		_    [56]byte
	}
	all := make([][linesPerStruct]line, structs)
	for i := range all {
		order := rand.Perm(linesPerStruct)
		for n, at := range order {
			all[i][at].next = order[(n+1)%linesPerStruct]
		}
	}
	for name, prefetched := range map[string]bool{"plain": false, "prefetched": true} {
		b.Run(name, func(b *testing.B) {
			at := 0
			for b.Loop() {
				s := &all[(rand.IntN(structs)+at)%structs]
				if prefetched {
					Value(s)
				}
				for range linesPerStruct {
					at = s[at].next
				}
			}
		})
	}
}
