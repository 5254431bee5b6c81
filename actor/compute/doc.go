// Package compute shares a node's CPUs and memory among long computations such as SQL statements.
// It is not a stable API.
//
// Long jobs are time-sliced on a limited number of processors, so they cannot starve heartbeats or
// other objects. Large jobs share a fraction of the memory budget. Short, small jobs bypass both
// limits. The package also provides the goroutines on which handlers run.
package compute
