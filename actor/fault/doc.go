// Package fault lists the bugs that tests can inject into the object runtime and the socket relay,
// to show that the checkers detect them. It is not a stable API.
//
// Injection works only in builds with the "faults" tag.
package fault
