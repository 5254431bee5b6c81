// Package plan defines the kinds of faults, and produces sequences of them from a schedule file or
// a random seed.
package plan
