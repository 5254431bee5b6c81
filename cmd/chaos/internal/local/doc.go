// Package local runs a cluster of processes on this machine and injects process, disk, clock and
// network faults into it.
package local
