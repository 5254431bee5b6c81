//go:build !faults

package fault

// Enabled reports whether this build supports injected bugs.
const Enabled = false

// Set is always empty without the "faults" build tag, so the compiler removes the injected bugs.
type Set struct{}

// Of returns the empty set.
func Of(...Fault) Set { return Set{} }

// Has returns false.
func (Set) Has(Fault) bool { return false }
