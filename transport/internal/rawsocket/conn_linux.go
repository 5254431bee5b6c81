package rawsocket

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// polledStream is a descriptor that Go's network poller watches.
type polledStream interface {
	io.ReadWriteCloser
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// Conn is a TCP connection that can lend its descriptor. It is safe for concurrent use.
type Conn struct {
	tcp *net.TCPConn // immutable

	mu sync.Mutex // guards the following fields; acquired before Handle.mu
	// polled owns the descriptor. It is tcp at first, nil after Lend, an *os.File once a call has had
	// to wait, and the closed tcp after Close.
	polled        polledStream
	handle        *Handle // nil before Lend and after Close
	readDeadline  time.Time
	writeDeadline time.Time
}

// Wrap returns a *Conn that takes ownership of c if c is a *net.TCPConn. Otherwise it returns c.
func Wrap(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		return &Conn{tcp: tcp, polled: tcp}
	}
	return c
}

// Lend implements Lender.
func (c *Conn) Lend(h *Handle) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var fd uintptr // stays open while mu is held
	raw, err := c.tcp.SyscallConn()
	if c.handle != nil || err != nil || raw.Control(func(own uintptr) { fd = own }) != nil {
		return false
	}
	// Only closing a descriptor removes it from the poller. At the limit of open files, it stays there.
	if duplicate, err := unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0); err == nil {
		_ = c.tcp.Close() // the duplicate keeps the socket open
		fd, c.polled = uintptr(duplicate), nil
	}
	h.set(int32(fd), true)
	c.handle = h
	return true
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if h := c.unpolled(&c.readDeadline); h != nil && len(p) > 0 {
		if n, err := h.TryRead(p); !errors.Is(err, ErrWouldBlock) {
			return n, err
		}
	}
	n, err := c.stream().Read(p)
	return n, asNetError(err)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (written int, _ error) {
	if h := c.unpolled(&c.writeDeadline); h != nil && len(p) > 0 {
		if written = h.TryWrite(p); written == len(p) {
			return written, nil
		}
	}
	n, err := c.stream().Write(p[written:])
	return written + n, asNetError(err)
}

// unpolled returns the handle, or nil if the poller watches the descriptor or the deadline has passed.
func (c *Conn) unpolled(deadline *time.Time) *Handle {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.polled != nil || !deadline.IsZero() && time.Until(*deadline) <= 0 {
		return nil
	}
	return c.handle
}

// stream returns the descriptor for a call that may wait, and adds it to the poller if necessary.
func (c *Conn) stream() polledStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.polled == nil {
		c.polled = os.NewFile(uintptr(c.handle.fd), "tcp")
		// These fail only if the poller has rejected the file. Calls then fail instead of waiting.
		_ = c.polled.SetReadDeadline(c.readDeadline)
		_ = c.polled.SetWriteDeadline(c.writeDeadline)
	}
	return c.polled
}

func asNetError(err error) error {
	if errors.Is(err, os.ErrClosed) {
		return net.ErrClosed
	}
	return err
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readDeadline = t; c.polled == nil {
		return nil
	}
	return c.polled.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writeDeadline = t; c.polled == nil {
		return nil
	}
	return c.polled.SetWriteDeadline(t)
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.tcp.LocalAddr() }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.tcp.RemoteAddr() }

// CloseWrite shuts down the writing side of the connection.
func (c *Conn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handle == nil {
		return c.tcp.CloseWrite()
	}
	return os.NewSyscallError("shutdown", unix.Shutdown(int(c.handle.fd), unix.SHUT_WR))
}

// Close revokes the handle, waits for its calls in progress, and closes the connection.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	polled, h := c.polled, c.handle
	c.polled, c.handle = c.tcp, nil
	if h != nil {
		h.set(h.fd, false)
	}
	if polled == nil {
		return os.NewSyscallError("close", unix.Close(int(h.fd)))
	}
	return polled.Close()
}
