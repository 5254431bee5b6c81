//go:build unix && !linux

package devserver

import "syscall"

// childProcAttr shields a child from the terminal's signals.
func childProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
