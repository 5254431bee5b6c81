// Package load implements the holdfast-load command. It is not a stable API.
//
// It uses the workloads, checks and report of package chaos, but injects no faults. The report
// lists steps instead, each lasting from one mark to the next.
package load
