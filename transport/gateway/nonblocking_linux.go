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

// directReader reads a socket like net.Conn.Read, including its deadline, but with cheaper system
// calls: recvfrom skips the file system layer of read. It is not safe for concurrent use.
type directReader struct {
	socket syscall.RawConn
	call   func(fd uintptr) bool // the method receive, bound once

	// State of the current Read.
	buffer []byte
	n      int
	errno  syscall.Errno
}

// init makes the reader usable. socket may be nil if Read is never called.
func (r *directReader) init(socket syscall.RawConn) { r.socket, r.call = socket, r.receive }

// Read implements io.Reader.
func (r *directReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r.buffer = p
	err := r.socket.Read(r.call)
	r.buffer = nil
	switch {
	case err != nil:
		return 0, err
	case r.errno != 0:
		return 0, os.NewSyscallError("recvfrom", r.errno)
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// receive reports false if the caller must wait for data. It is then called again.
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
