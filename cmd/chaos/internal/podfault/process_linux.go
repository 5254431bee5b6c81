package podfault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Kinds returns the supported kinds of faults. A true value means that the kind works only in a pod
// that sets shareProcessNamespace.
func Kinds() map[string]bool {
	return map[string]bool{"kill": false, "disk-full": false, "freeze": true, "starve": true}
}

// Do injects a fault into the named node. It undoes the fault after the given duration, or when ctx ends.
func Do(ctx context.Context, kind, node string, length time.Duration) error {
	needsSharedPIDs, ok := Kinds()[kind]
	if !ok {
		return fmt.Errorf("%s cannot be injected from inside a pod", kind)
	}
	pid, err := find(node)
	if err != nil {
		return err
	}
	if pid == 1 && needsSharedPIDs {
		return fmt.Errorf("%s is PID 1 and cannot be stopped: the pod needs shareProcessNamespace", node)
	}
	switch kind {
	case "kill":
		return kill(ctx, pid)
	case "disk-full":
		return fillDisk(ctx, pid, length)
	case "freeze":
		err := unix.Kill(pid, unix.SIGSTOP)
		retry.Sleep(ctx, length)
		return errors.Join(err, resume(pid))
	}
	return errors.Join(starve(ctx, pid, length), resume(pid))
}

// find returns the lowest PID among the processes whose HOLDFAST_NAME variable equals node.
func find(node string) (int, error) {
	environments, err := filepath.Glob("/proc/[0-9]*/environ")
	if err != nil {
		return 0, err
	}
	var found []int
	for _, path := range environments {
		content, err := os.ReadFile(path)
		if err != nil {
			continue // the process has exited or belongs to another user
		}
		if !slices.ContainsFunc(bytes.Split(content, []byte{0}), func(v []byte) bool { return string(v) == "HOLDFAST_NAME="+node }) {
			continue
		}
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if err != nil {
			return 0, err
		}
		found = append(found, pid)
	}
	if len(found) == 0 {
		return 0, fmt.Errorf("no process with HOLDFAST_NAME=%s runs as user %d", node, os.Getuid())
	}
	return slices.Min(found), nil
}

const (
	killTimeout = 30 * time.Second
	killPause   = 10 * time.Millisecond
)

// kill kills a process by setting its CPU limit to zero. Killing PID 1 also kills the caller.
func kill(ctx context.Context, pid int) error {
	if err := unix.Prlimit(pid, unix.RLIMIT_CPU, &unix.Rlimit{}, nil); err != nil {
		return fmt.Errorf("set the CPU limit of process %d: %w", pid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	for unix.Kill(pid, 0) == nil {
		if !retry.Sleep(ctx, killPause) {
			return fmt.Errorf("process %d survived its CPU limit", pid)
		}
	}
	return nil
}

// fillDisk simulates a full disk with RLIMIT_FSIZE. The process may exit as a result.
func fillDisk(ctx context.Context, pid int, length time.Duration) error {
	var before unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_FSIZE, nil, &before); err != nil {
		return fmt.Errorf("read the limits of process %d: %w", pid, err)
	}
	err := unix.Prlimit(pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: 1, Max: before.Max}, nil)
	retry.Sleep(ctx, length)
	if after := unix.Prlimit(pid, unix.RLIMIT_FSIZE, &before, nil); !errors.Is(after, unix.ESRCH) {
		err = errors.Join(err, after)
	}
	return err
}

func resume(pid int) error {
	if err := unix.Kill(pid, unix.SIGCONT); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}

// A CPU-starved process runs for starvedShare out of every starvedSlice, and is stopped otherwise.
const (
	starvedSlice = 50 * time.Millisecond
	starvedShare = 5 * time.Millisecond
)

// starve lets the process run for a tenth of the time.
func starve(ctx context.Context, pid int, length time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	for {
		if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
			return err
		}
		if !retry.Sleep(ctx, starvedSlice-starvedShare) {
			return nil
		}
		if err := unix.Kill(pid, unix.SIGCONT); err != nil {
			return err
		}
		if !retry.Sleep(ctx, starvedShare) {
			return nil
		}
	}
}
