package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/disk"
	"github.com/holdfast-dev/holdfast/cluster/internal/testdisk"
)

// While free disk space is below the reserve, writes are rejected and reads continue. Writes resume
// when space is freed.
func TestDiskFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testdisk.NewFaultyFS(vfs.NewMem())
		cfg := testConfig(fs, control.NewMemoryStore())
		cfg.Limits.MinFreeBytes = 10 << 20
		var mu sync.Mutex
		var events []bool
		cfg.Events.StorageFull = func(full bool, _ uint64) {
			mu.Lock()
			defer mu.Unlock()
			events = append(events, full)
		}
		n := startNode(t, cfg)
		defer n.stop(t)
		number, err := n.Ownership(0)
		if err != nil {
			t.Fatal(err)
		}
		fs.Free.Store(9 << 20)
		time.Sleep(time.Second + time.Millisecond)
		if got, want := n.Disk(), (DiskUsage{FreeBytes: 1 << 30, SizeBytes: 1 << 30, ReserveBytes: 10 << 20}); got != want {
			t.Errorf("Disk() = %+v before the refresh, want %+v", got, want)
		}
		synctest.Wait() // for the refresh that Disk triggered
		if got := n.Disk().FreeBytes; got != 9<<20 {
			t.Errorf("Disk() has %d free bytes after the refresh, want %d", got, 9<<20)
		}
		// The first write triggers a new measurement of free space, and may be admitted before it
		// completes.
		_ = n.writeAs(0, number, "perhaps")
		synctest.Wait()
		if err := n.writeAs(0, number, "full"); !errors.Is(err, group.ErrStorageFull) || !errors.Is(err, group.ErrRejected) {
			t.Errorf("write to a full disk = %v, want ErrStorageFull", err)
		}
		if now, err := n.Ownership(0); err != nil || now != number {
			t.Errorf("Ownership with a full disk = %d, %v, want %d: reads must continue", now, err, number)
		}
		if err := n.Confirm(0, number); err != nil {
			t.Errorf("Confirm with a full disk = %v: reads must continue", err)
		}
		if !n.Status().StorageFull {
			t.Error("Status: StorageFull = false")
		}
		fs.Free.Store(1 << 30)
		time.Sleep(time.Second + time.Millisecond)
		_ = n.write(0, "asks") // triggers a refresh
		synctest.Wait()
		if err := n.write(0, "room"); err != nil {
			t.Errorf("write with room = %v", err)
		}
		mu.Lock()
		defer mu.Unlock()
		if want := []bool{true, false}; !slices.Equal(events, want) {
			t.Errorf("StorageFull events = %v, want %v", events, want)
		}
		if got, err := n.state.List(0); err != nil || slices.Contains(got, "full") || !slices.Contains(got, "room") {
			t.Errorf("list = %q, %v", got, err)
		}
	})
}

// failEnv makes the test binary run a node with a failing disk. Its value is "dir,errno".
const failEnv = "HOLDFAST_TEST_FAIL_DISK"

// fatalExit is the exit code of the child process when Config.Fatal is called.
const fatalExit = 7

// TestHelperFailingDisk is the child process of TestFailedSyncIsFatal.
func TestHelperFailingDisk(t *testing.T) {
	dir, number, ok := strings.Cut(os.Getenv(failEnv), ",")
	if !ok {
		t.Skip("runs only as the second process of TestFailedSyncIsFatal")
	}
	cause, err := strconv.Atoi(number)
	if err != nil {
		t.Fatal(err)
	}
	fs := testdisk.NewFaultyFS(vfs.Default)
	n := startNode(t, Config{Dir: dir, Name: "a", Bootstrap: BootstrapConfig{Shards: 2}, FS: fs, Fatal: func(err error) {
		fmt.Fprintln(os.Stdout, "fatal", err)
		os.Exit(fatalExit) //nolint:forbidigo // this process stands in for main
	}})
	for i := range 20 {
		if err := n.write(0, fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	fs.FailWith(syscall.Errno(cause))
	fmt.Fprintln(os.Stdout, "acknowledged", n.write(0, "lost"))
}

// A failed log write calls Fatal and is not acknowledged. Earlier writes survive the restart.
func TestFailedSyncIsFatal(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a process")
	}
	for _, cause := range []syscall.Errno{syscall.ENOSPC, syscall.EIO} {
		t.Run(cause.Error(), func(t *testing.T) {
			dir := t.TempDir() + "/data"
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestHelperFailingDisk$")
			cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s,%d", failEnv, dir, int(cause)))
			out, err := cmd.CombinedOutput()
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != fatalExit {
				t.Fatalf("the process with the failing disk ended with %v:\n%s", err, out)
			}
			if text := string(out); !strings.Contains(text, "fatal") || !strings.Contains(text,
				cause.Error()) || strings.Contains(text, "acknowledged") {
				t.Errorf("the process printed %q, want the cause %q and no response", text, cause)
			}
			n := startNode(t, Config{Dir: dir, FS: vfs.Default})
			defer n.stop(t)
			if got, err := n.state.List(0); err != nil || len(got) < 20 {
				t.Errorf("%d of 20 acknowledged batches after the restart, %v", len(got), err)
			}
			if err := n.write(0, "on"); err != nil {
				t.Errorf("write after the restart = %v", err)
			}
		})
	}
}

func TestDiskTooSmall(t *testing.T) {
	fs := testdisk.NewFaultyFS(vfs.NewMem())
	open := func(size, free uint64) error {
		fs.Size.Store(size)
		fs.Free.Store(free)
		n, err := Open(t.Context(), testConfig(fs, control.NewMemoryStore()))
		if err != nil {
			return err
		}
		return n.Close()
	}
	if err := open(disk.MinBytes-1, disk.MinBytes-1); err == nil || !strings.Contains(err.Error(), "needs at least 512 MiB") {
		t.Errorf("start on a small disk = %v, want the minimum size", err)
	}
	if err := open(disk.MinBytes, disk.MinBytes/2-1); err == nil || !strings.Contains(err.Error(), "free") {
		t.Errorf("start of a new node on a full disk = %v, want the minimum free space", err)
	}
	if err := open(disk.MinBytes, disk.MinBytes/2); err != nil {
		t.Errorf("start on a disk that suffices = %v", err)
	}
}
