package inside

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// roleVariable has the test's binary be a process that something is done to, or the first one of a pod with such a neighbour.
const roleVariable = "INSIDE_TEST_ROLE"

// play is the main function of those processes.
func play() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	switch os.Getenv(roleVariable) {
	case "neighbour":
		fmt.Fprintln(os.Stdout, "freeze:", Do(ctx, "freeze", "node-1", time.Millisecond))
		fmt.Fprintln(os.Stdout, "kill:", Do(ctx, "kill", "node-1", 0))
		return
	case "pod":
		// It sees the processes of its own namespace only, as in a container.
		private := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
		if err := errors.Join(private, unix.Mount("proc", "/proc", "proc", 0, "")); err != nil {
			fmt.Fprintln(os.Stdout, "SKIP:", err)
			return
		}
		neighbour := exec.CommandContext(ctx, "/proc/self/exe")
		neighbour.Env = []string{roleVariable + "=neighbour"}
		neighbour.Stdout, neighbour.Stderr = os.Stdout, os.Stderr
		go func() {
			neighbour.Run() // what it says counts
			cancel()
		}()
	}
	for loadclient.Pause(ctx, time.Millisecond) {
		bytes.Repeat([]byte{1}, 1<<20) // a node always has something to do
	}
}

// start starts a process under the name of a node.
func start(t *testing.T, name, role string, attributes *syscall.SysProcAttr) (cmd *exec.Cmd, said *bytes.Buffer) {
	t.Helper()
	cmd = exec.CommandContext(t.Context(), "/proc/self/exe")
	cmd.Env = []string{roleVariable + "=" + role, "HOLDFAST_NAME=" + name}
	said = new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = said, io.Discard, attributes
	if err := cmd.Start(); err != nil {
		t.Skipf("this machine does not allow it: %v", err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill() // it may have ended
		cmd.Wait()         // how it ends is no matter
	})
	return cmd, said
}

// state returns what the kernel says that a process is doing: R, S, T for stopped …
func state(t *testing.T, pid int) string {
	t.Helper()
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(content[bytes.LastIndexByte(content, ')')+1:]))[0]
}

// What is done to a node is there meanwhile, and no longer.
func TestDo(t *testing.T) {
	const name, length = "inside-test-1", time.Minute
	node, _ := start(t, name, "node", nil)
	limit := func() uint64 {
		var limit unix.Rlimit
		if err := unix.Prlimit(node.Process.Pid, unix.RLIMIT_FSIZE, nil, &limit); err != nil {
			t.Fatal(err)
		}
		return limit.Cur
	}
	stopped := func() bool { return state(t, node.Process.Pid) == "T" }
	for kind, there := range map[string]func() bool{
		"freeze": stopped, "starve": stopped, "disk-full": func() bool { return limit() == 1 },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- Do(ctx, kind, name, length) }()
		for !there() {
			if !loadclient.Pause(t.Context(), time.Millisecond) {
				t.Fatalf("%s is not there", kind)
			}
		}
		cancel()
		if err := <-done; err != nil || limit() == 1 {
			t.Errorf("Do(%s) = %v, with a limit of %d", kind, err, limit())
		}
		for stopped() { // the kernel wakes it in its own time
			if !loadclient.Pause(t.Context(), time.Millisecond) {
				t.Fatalf("%s stays", kind)
			}
		}
	}
	if err := Do(t.Context(), "partition", name, 0); err == nil {
		t.Error("Do(partition) has no error")
	}
	if err := Do(t.Context(), "freeze", "inside-test-2", 0); err == nil {
		t.Error("Do() of a node that is not there has no error")
	}
}

// The first process of a pod cannot be stopped by its neighbours, but killed.
func TestFirstProcess(t *testing.T) {
	pod, said := start(t, "node-1", "pod", &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	})
	err := pod.Wait()
	if strings.HasPrefix(said.String(), "SKIP") {
		t.Skip(said)
	}
	status, ok := pod.ProcessState.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		t.Errorf("the first process ends with %v, want SIGKILL; its neighbour says %s", err, said)
	}
	if !strings.Contains(said.String(), "needs shareProcessNamespace") {
		t.Errorf("its neighbour says %q, want what is needed to stop it", said)
	}
}
