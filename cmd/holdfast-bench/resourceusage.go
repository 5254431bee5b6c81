package main

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

type resourceUsage struct {
	cpu           time.Duration
	residentBytes int64
}

// usageOf returns the total CPU time and current resident memory of processes. It needs Linux.
func usageOf(pids ...int) (resourceUsage, error) {
	var sum resourceUsage
	for _, pid := range pids {
		process, err := procfs.NewProc(pid)
		if err != nil {
			return resourceUsage{}, err
		}
		stat, statErr := process.Stat()
		status, err := process.NewStatus()
		if err := errors.Join(statErr, err); err != nil {
			return resourceUsage{}, err
		}
		sum.cpu += time.Duration(stat.CPUTime() * float64(time.Second))
		sum.residentBytes += int64(status.VmRSS)
	}
	return sum, nil
}

// ownCPU returns the CPU time of this process, which is the client.
func ownCPU() (time.Duration, error) {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return 0, fmt.Errorf("own cpu time: %w", err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano()), nil
}
