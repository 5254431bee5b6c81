//go:build unix

package forward

import (
	"errors"
	"syscall"
)

// nothingArrived reports whether an idle socket has received neither data nor EOF.
func nothingArrived(socket syscall.RawConn) bool {
	var one [1]byte
	var failure error
	err := socket.Read(func(fd uintptr) bool {
		_, _, failure = syscall.Recvfrom(int(fd), one[:], syscall.MSG_PEEK)
		return true
	})
	return err == nil && errors.Is(failure, syscall.EAGAIN)
}
