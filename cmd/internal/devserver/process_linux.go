package devserver

import "syscall"

// childProcAttr shields a child from the terminal's signals. The kernel kills the child when this
// process dies, even if the child is frozen or has not begun to watch its standard input.
func childProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
