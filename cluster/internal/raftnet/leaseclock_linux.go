package raftnet

import (
	"time"

	"golang.org/x/sys/unix"
)

// LeaseClock is the clock for leases and tickets. Unlike Go's monotonic clock it advances while the
// machine is suspended, so a resumed leader sees that its lease has expired.
func LeaseClock() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic("cluster: the kernel has no boot-time clock: " + err.Error())
	}
	return time.Duration(t.Nano())
}
