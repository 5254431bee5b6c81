//go:build unix

package node

import (
	"math"
	"syscall"
)

// openFileLimit returns the process's file descriptor limit, or 0 if there is none. The Go runtime
// has already raised the soft limit to the hard limit.
func openFileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	if uint64(limit.Cur) > math.MaxInt32 { //nolint:unconvert // it is signed on some systems
		return 0
	}
	return int(limit.Cur)
}
