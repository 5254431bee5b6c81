//go:build faults

package fault

// Enabled reports whether this build supports injected bugs.
const Enabled = true

// Set is a set of injected bugs.
type Set struct{ bits uint64 }

// Of returns the set of the given bugs.
func Of(all ...Fault) (s Set) {
	for _, f := range all {
		s.bits |= 1 << f
	}
	return s
}

// Has reports whether s contains f.
func (s Set) Has(f Fault) bool { return s.bits&(1<<f) != 0 }
