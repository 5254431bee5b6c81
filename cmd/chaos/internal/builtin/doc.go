// Package builtin implements the workloads of holdfast-chaos. Most workloads use the built-in
// classes. The others need the extra [Classes] that the chaos program adds to the nodes it starts.
package builtin
