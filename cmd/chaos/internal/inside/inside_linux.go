package inside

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

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// Kinds returns the faults that Do knows, by the names that plans have for them. True: the node must not be the first process.
func Kinds() map[string]bool {
	return map[string]bool{"kill": false, "disk-full": false, "freeze": true, "starve": true}
}

// Do does a fault to the node of a name for so long, or until ctx ends, and undoes it.
func Do(ctx context.Context, kind, node string, length time.Duration) error {
	alone, ok := Kinds()[kind]
	if !ok {
		return fmt.Errorf("%s cannot be done inside of a pod", kind)
	}
	pid, err := find(node)
	if err != nil {
		return err
	}
	if pid == 1 && alone {
		return fmt.Errorf("%s is the first process of its pod, which cannot be stopped from there: the pod needs shareProcessNamespace", node)
	}
	switch kind {
	case "kill":
		return kill(ctx, pid)
	case "disk-full":
		return fillDisk(ctx, pid, length)
	case "freeze":
		err := unix.Kill(pid, unix.SIGSTOP)
		loadclient.Pause(ctx, length)
		return errors.Join(err, resume(pid))
	}
	return errors.Join(starve(ctx, pid, length), resume(pid))
}

// find returns the process of a node: the first one that was started under its name.
func find(node string) (int, error) {
	environments, err := filepath.Glob("/proc/[0-9]*/environ")
	if err != nil {
		return 0, err
	}
	var found []int
	for _, path := range environments {
		content, err := os.ReadFile(path)
		if err != nil {
			continue // it has ended, or is somebody else's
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
		return 0, fmt.Errorf("no process here has the environment HOLDFAST_NAME=%s, and is of user %d as this one", node, os.Getuid())
	}
	return slices.Min(found), nil
}

// Time that a killed process may take to end.
const (
	killPatience = 30 * time.Second
	killPause    = 10 * time.Millisecond
)

// kill has the kernel kill the process as soon as it runs again. If it is the first one here, this one ends with it.
func kill(ctx context.Context, pid int) error {
	if err := unix.Prlimit(pid, unix.RLIMIT_CPU, &unix.Rlimit{}, nil); err != nil {
		return fmt.Errorf("limit the processor time of process %d: %w", pid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, killPatience)
	defer cancel()
	for unix.Kill(pid, 0) == nil {
		if !loadclient.Pause(ctx, killPause) {
			return fmt.Errorf("process %d outlives its limit of processor time", pid)
		}
	}
	return nil
}

// fillDisk lets no file of the process grow any more: what a full disk does, without one. The process may end over it.
func fillDisk(ctx context.Context, pid int, length time.Duration) error {
	var before unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_FSIZE, nil, &before); err != nil {
		return fmt.Errorf("read the limits of process %d: %w", pid, err)
	}
	err := unix.Prlimit(pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: 1, Max: before.Max}, nil)
	loadclient.Pause(ctx, length)
	if after := unix.Prlimit(pid, unix.RLIMIT_FSIZE, &before, nil); !errors.Is(after, unix.ESRCH) {
		err = errors.Join(err, after)
	}
	return err
}

// resume lets the process go on, if it is there.
func resume(pid int) error {
	if err := unix.Kill(pid, unix.SIGCONT); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}

// A starved process runs for so long of each slice of time.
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
		if !loadclient.Pause(ctx, starvedSlice-starvedShare) {
			return nil
		}
		if err := unix.Kill(pid, unix.SIGCONT); err != nil {
			return err
		}
		if !loadclient.Pause(ctx, starvedShare) {
			return nil
		}
	}
}
