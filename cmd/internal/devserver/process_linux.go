package devserver

import (
	"syscall"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// childProcAttr shields a child from the terminal's signals, and has the kernel kill it when this
// process dies.
func childProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// stopChild starts a child's graceful shutdown.
func stopChild(p *localnode.Process) error { return p.Signal(syscall.SIGTERM) }
