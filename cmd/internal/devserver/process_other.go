//go:build !linux

package devserver

import (
	"syscall"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// childProcAttr returns nil: only Linux can tie a child's lifetime to its parent.
func childProcAttr() *syscall.SysProcAttr { return nil }

// stopChild does nothing. Ctrl-C reaches the child directly, and a second signal would abort its
// graceful shutdown.
func stopChild(*localnode.Process) error { return nil }
