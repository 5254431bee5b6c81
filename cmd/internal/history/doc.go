// Package history checks client histories of counters and append-only logs for linearizability. It
// detects lost writes, duplicates, reordering and stale reads. A write with an unknown outcome may
// take effect once or not at all.
//
// Clients record their operations in a [History]. [CheckCounter] and [CheckLog] then compare it
// with the final state of each object.
package history
