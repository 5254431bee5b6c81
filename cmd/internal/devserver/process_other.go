//go:build !unix

package devserver

import "syscall"

func childProcAttr() *syscall.SysProcAttr { return nil }
