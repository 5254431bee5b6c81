// Package fault lists bugs that tests inject into a node to show that the checkers detect them.
// They take effect only with the build tag "faults". It is not a stable API.
package fault
