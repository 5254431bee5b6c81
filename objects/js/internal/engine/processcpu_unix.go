//go:build unix

package engine

import (
	"syscall"
	"time"
)

// processCPU returns the CPU time that the process has used.
func processCPU() (used time.Duration, ok bool) {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return 0, false
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), true
}
