//go:build faults

package fault

// Enabled reports whether this build supports fault injection.
const Enabled = true

// Set is a set of faults.
type Set struct{ bits uint32 }

// Of returns a set of the given faults.
func Of(all ...Fault) (s Set) {
	for _, f := range all {
		s.bits |= 1 << f
	}
	return s
}

// Has reports whether f is in the set.
func (s Set) Has(f Fault) bool { return s.bits&(1<<f) != 0 }
