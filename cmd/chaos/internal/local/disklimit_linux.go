package local

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// fillDisk simulates a full disk with RLIMIT_FSIZE.
func fillDisk(n *node) error { return n.limitFiles(1) }

// freeDisk removes the limit, and restarts the node if it has exited.
func freeDisk(n *node) error {
	if n.running() {
		if err := n.limitFiles(unix.RLIM_INFINITY); err != nil {
			return err
		}
	}
	return n.start()
}

func (n *node) limitFiles(size uint64) error {
	if !n.running() {
		return nil
	}
	var limit unix.Rlimit
	err := unix.Prlimit(n.process.Load().Cmd.Process.Pid, unix.RLIMIT_FSIZE, nil, &limit)
	if err == nil {
		limit.Cur = min(size, limit.Max)
		err = unix.Prlimit(n.process.Load().Cmd.Process.Pid, unix.RLIMIT_FSIZE, &limit, nil)
	}
	if err != nil && !errors.Is(err, unix.ESRCH) { // the process may have exited
		return fmt.Errorf("set the file size limit of %s: %w", n.name, err)
	}
	return nil
}
