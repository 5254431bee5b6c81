//go:build !unix

package forward

import "syscall"

// nothingArrived cannot peek on this platform, so connections are never reused.
func nothingArrived(syscall.RawConn) bool { return false }
