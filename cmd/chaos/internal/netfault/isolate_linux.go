package netfault

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
)

// isolatedVariable is set in the process that Isolate starts.
const isolatedVariable = "HOLDFAST_CHAOS_ISOLATED"

// Isolated reports whether Isolate started this process. Only then may it use JoinSelf and Join.
func Isolated() bool { return os.Getenv(isolatedVariable) != "" }

// Isolate re-executes this program in new user, PID and network namespaces, and returns its exit
// code. If the parent or the child exits, the kernel kills everything in the namespaces. An error
// means that namespaces are unavailable and nothing ran.
func Isolate() (code int, err error) {
	// Check for TUN support now, while falling back to loopback is still possible.
	device, err := os.OpenFile(tunDevice, os.O_RDWR, 0)
	if err == nil {
		err = device.Close()
	}
	if err != nil {
		return 0, err
	}
	program, err := os.Executable()
	if err != nil {
		return 0, err
	}
	runtime.LockOSThread() // Pdeathsig is sent when the thread that has started the process ends
	defer runtime.UnlockOSThread()
	cmd := exec.Command(program, os.Args[1:]...) //nolint:noctx // it gets the same signals as this process and ends by itself
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), isolatedVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
		Pdeathsig:   syscall.SIGKILL,
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	defer signal.Stop(signals)
	done := make(chan struct{})
	defer close(done)
	go func() {
		for signaled := false; ; signaled = true {
			select {
			case s := <-signals:
				if signaled { // a second signal kills the child
					s = syscall.SIGKILL
				}
				cmd.Process.Signal(s) //nolint:errcheck // it may have ended
			case <-done:
				return
			}
		}
	}()
	err = cmd.Wait()
	if _, ended := errors.AsType[*exec.ExitError](err); ended || err == nil {
		return cmd.ProcessState.ExitCode(), nil
	}
	return 0, err
}
