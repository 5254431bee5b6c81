//go:build !linux

package devserver

import "syscall"

// childProcAttr returns nil: only Linux can tie a child's lifetime to its parent.
func childProcAttr() *syscall.SysProcAttr { return nil }
