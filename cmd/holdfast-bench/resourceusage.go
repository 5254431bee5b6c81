package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// tick is the unit of CPU time in /proc (USER_HZ).
	tick = time.Second / 100
	// Indexes of utime and stime among the fields of /proc/PID/stat that follow the name.
	statUser, statSystem = 11, 12
)

type resourceUsage struct {
	cpu           time.Duration
	residentBytes int64
}

// usageOf returns the total CPU time and current resident memory of processes. It needs Linux.
func usageOf(pids ...int) (resourceUsage, error) {
	var sum resourceUsage
	for _, pid := range pids {
		cpu, err := cpuTime(pid)
		if err != nil {
			return resourceUsage{}, err
		}
		resident, err := residentBytes(pid)
		if err != nil {
			return resourceUsage{}, err
		}
		sum.cpu += cpu
		sum.residentBytes += resident
	}
	return sum, nil
}

func cpuTime(pid int) (time.Duration, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("cpu time: %w", err)
	}
	// The name is in parentheses and may itself contain them.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) <= statSystem {
		return 0, fmt.Errorf("cpu time: malformed /proc/PID/stat: %q", text)
	}
	var ticks int64
	for _, field := range []string{fields[statUser], fields[statSystem]} {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("cpu time: %w", err)
		}
		ticks += n
	}
	return time.Duration(ticks) * tick, nil
}

func residentBytes(pid int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, fmt.Errorf("resident memory: %w", err)
	}
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0, fmt.Errorf("resident memory: malformed /proc/PID/statm: %q", text)
	}
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("resident memory: %w", err)
	}
	return pages * int64(os.Getpagesize()), nil
}

// ownCPU returns the CPU time of this process, which is the client.
func ownCPU() (time.Duration, error) {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return 0, fmt.Errorf("own cpu time: %w", err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano()), nil
}
