//go:build !linux

package devserver

import (
	"os"
	"syscall"
)

// childProcAttr returns nil: only Linux can tie a child's lifetime to its parent.
func childProcAttr() *syscall.SysProcAttr { return nil }

// stopChild does nothing. Ctrl-C reaches the child directly, and a second signal would abort its
// graceful shutdown.
func stopChild(*os.Process) error { return nil }
