package gateway

import (
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawConnOf returns the connection's socket, or nil if it has none or is encrypted.
func rawConnOf(conn net.Conn) syscall.RawConn {
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// nonblockingWriter writes to sockets without waiting for room. It is not safe for concurrent use.
type nonblockingWriter struct {
	call    func(fd uintptr) // the method send, bound once
	data    []byte
	written int
}

func newNonblockingWriter() *nonblockingWriter {
	w := new(nonblockingWriter)
	w.call = w.send
	return w
}

// write returns how many bytes of data the kernel has accepted. That is 0 after any error. data must
// not be empty, and no other goroutine may write to the socket meanwhile.
func (w *nonblockingWriter) write(socket syscall.RawConn, data []byte) int {
	w.data, w.written = data, 0
	_ = socket.Control(w.call) // fails without calling it if the socket is closed
	w.data = nil
	return w.written
}

// send bypasses the scheduler's handling of system calls. The call cannot block, but can take long
// enough for the scheduler to hand the processor to another thread, which costs more than the call.
func (w *nonblockingWriter) send(fd uintptr) {
	//nolint:gosec // the pointer is converted in the call's argument list, as package unsafe requires
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(&w.data[0])), uintptr(len(w.data)),
		unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	if errno == 0 {
		w.written = int(n)
	}
}
