package devserver

import (
	"os"
	"syscall"
)

// childProcAttr shields a child from the terminal's signals, and has the kernel kill it when this
// process dies.
func childProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// stopChild starts a child's graceful shutdown.
func stopChild(p *os.Process) error { return p.Signal(syscall.SIGTERM) }
