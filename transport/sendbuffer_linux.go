package transport

import (
	"net"

	"golang.org/x/sys/unix"
)

// unsentBytes limits a connection's unsent data in the kernel. By default Linux buffers up to 4 MiB
// for a stalled client, and the memory budget does not account for that memory.
const unsentBytes = 256 << 10

// limitSendBuffer applies unsentBytes, on a best-effort basis.
func limitSendBuffer(c net.Conn) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytes)
		})
	}
}
