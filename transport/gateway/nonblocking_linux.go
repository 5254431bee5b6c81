package gateway

import (
	"io"
	"net"
	"os"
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

func (w *nonblockingWriter) send(fd uintptr) {
	w.written, _ = transfer(unix.SYS_SENDTO, fd, w.data)
}

// directReader reads a socket like net.Conn.Read, but with cheaper system calls: recvfrom skips the
// file system layer of read. It is not safe for concurrent use.
type directReader struct {
	socket syscall.RawConn

	// State of the current read.
	buffer []byte
	n      int
	errno  syscall.Errno
}

// read reads into the non-empty p. If wait is set, it waits for data until the connection's read
// deadline. Otherwise it ignores the deadline, and returns errWouldBlock if no data has arrived.
func (r *directReader) read(p []byte, wait bool) (n int, err error) {
	r.buffer = p
	if wait {
		err = r.socket.Read(r.receive)
	} else {
		err = r.socket.Control(func(fd uintptr) { r.receive(fd) })
	}
	r.buffer = nil
	switch {
	case err != nil:
		return 0, err
	case r.errno == unix.EAGAIN:
		return 0, errWouldBlock
	case r.errno != 0:
		return 0, os.NewSyscallError("recvfrom", r.errno)
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// receive reports false if no data has arrived.
func (r *directReader) receive(fd uintptr) bool {
	r.n, r.errno = transfer(unix.SYS_RECVFROM, fd, r.buffer)
	return r.errno != unix.EAGAIN
}

// transfer sends or receives the non-empty b without blocking, so it cannot fail with EINTR. It
// bypasses the scheduler's handling of system calls: the call can take long enough for the scheduler
// to hand the processor to another thread, which costs more than the call.
func transfer(call, fd uintptr, b []byte) (int, syscall.Errno) {
	//nolint:gosec // the pointer is converted in the call's argument list, as package unsafe requires
	n, _, errno := unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
