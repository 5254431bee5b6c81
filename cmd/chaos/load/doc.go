// Package load implements the holdfast-load command. It is not a stable API.
//
// It uses the workloads, checks and report of package chaos, but injects no faults. Its report is
// divided into steps. Each "holdfast-load mark" command starts a new step.
package load
