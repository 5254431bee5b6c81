package podfault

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

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// roleVariable makes the test binary act as a node, as PID 1 of a pod, or as the fault injector.
const roleVariable = "INSIDE_TEST_ROLE"

// runRole is the main function of a child process that has roleVariable set.
func runRole() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	switch os.Getenv(roleVariable) {
	case "neighbour":
		fmt.Fprintln(os.Stdout, "freeze:", Do(ctx, "freeze", "node-1", time.Millisecond))
		fmt.Fprintln(os.Stdout, "kill:", Do(ctx, "kill", "node-1", 0))
		return
	case "pod":
		// Mount a private /proc, as in a container.
		private := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
		if err := errors.Join(private, unix.Mount("proc", "/proc", "proc", 0, "")); err != nil {
			fmt.Fprintln(os.Stdout, "SKIP:", err)
			return
		}
		neighbour := exec.CommandContext(ctx, "/proc/self/exe")
		neighbour.Env = []string{roleVariable + "=neighbour"}
		neighbour.Stdout, neighbour.Stderr = os.Stdout, os.Stderr
		go func() {
			neighbour.Run() // the test checks its output
			cancel()
		}()
	}
	for retry.Sleep(ctx, time.Millisecond) {
		bytes.Repeat([]byte{1}, 1<<20) // use CPU time, as a node does
	}
}

// start runs the test binary in the given role, with HOLDFAST_NAME set to name.
func start(t *testing.T, name, role string, attributes *syscall.SysProcAttr) (cmd *exec.Cmd, output *bytes.Buffer) {
	t.Helper()
	cmd = exec.CommandContext(t.Context(), "/proc/self/exe")
	cmd.Env = []string{roleVariable + "=" + role, "HOLDFAST_NAME=" + name}
	output = new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = output, io.Discard, attributes
	if err := cmd.Start(); err != nil {
		t.Skipf("cannot start the process on this machine: %v", err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill() // it may have ended
		cmd.Wait()
	})
	return cmd, output
}

// state returns the process state from /proc, such as T for stopped.
func state(t *testing.T, pid int) string {
	t.Helper()
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(content[bytes.LastIndexByte(content, ')')+1:]))[0]
}

// Each fault takes effect and is undone.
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
			if !retry.Sleep(t.Context(), time.Millisecond) {
				t.Fatalf("%s did not take effect", kind)
			}
		}
		cancel()
		if err := <-done; err != nil || limit() == 1 {
			t.Errorf("Do(%s) = %v, with a limit of %d", kind, err, limit())
		}
		for stopped() { // SIGCONT is asynchronous
			if !retry.Sleep(t.Context(), time.Millisecond) {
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

// PID 1 can be killed but not frozen.
func TestFirstProcess(t *testing.T) {
	pod, output := start(t, "node-1", "pod", &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	})
	err := pod.Wait()
	if strings.HasPrefix(output.String(), "SKIP") {
		t.Skip(output)
	}
	status, ok := pod.ProcessState.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		t.Errorf("PID 1 exited with %v, want SIGKILL; output: %s", err, output)
	}
	if !strings.Contains(output.String(), "needs shareProcessNamespace") {
		t.Errorf("output %q does not mention shareProcessNamespace", output)
	}
}
