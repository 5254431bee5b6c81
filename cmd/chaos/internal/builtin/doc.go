// Package builtin implements the workloads of holdfast-chaos. Most use the built-in classes. The
// others need [Classes], which only nodes run by the chaos program have.
package builtin
