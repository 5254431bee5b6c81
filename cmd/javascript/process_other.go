//go:build !linux

package javascript

import "syscall"

// childProcAttr returns nil: only Linux can tie a child's lifetime to its parent.
func ownGroup() *syscall.SysProcAttr { return nil }
