package rawsocket

import (
	"io"
	"net"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// TryWrite returns how many bytes of the non-empty p the kernel has accepted without waiting. That is 0
// after any error, which a write to the connection then reports.
func (h *Handle) TryWrite(p []byte) int {
	n, _ := h.transfer(unix.SYS_SENDTO, p)
	return n
}

// TryRead reads into the non-empty p without waiting. The error is ErrWouldBlock, io.EOF, net.ErrClosed or
// that of the system call.
func (h *Handle) TryRead(p []byte) (int, error) {
	n, err := h.transfer(unix.SYS_RECVFROM, p)  // unlike read, it skips the file system layer
	switch errno, failed := err.(unix.Errno); { //nolint:errorlint // it is not wrapped
	case errno == unix.EAGAIN:
		return 0, ErrWouldBlock
	case failed:
		return 0, os.NewSyscallError("recvfrom", errno)
	case err == nil && n == 0:
		return 0, io.EOF
	}
	return n, err
}

// transfer does not block, so it cannot fail with EINTR. It bypasses the scheduler's handling of system
// calls: the call can take long enough for the scheduler to hand the processor to another thread, which
// costs more than the call.
func (h *Handle) transfer(call uintptr, p []byte) (int, error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if !h.valid {
		return 0, net.ErrClosed
	}
	const flags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL
	//nolint:gosec // the pointer is converted in the call's argument list, as package unsafe requires
	n, _, errno := unix.RawSyscall6(call, uintptr(h.fd), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), flags, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
