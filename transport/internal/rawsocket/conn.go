package rawsocket

import (
	"errors"
	"net"
	"sync"
)

// ErrWouldBlock means that no data has arrived.
var ErrWouldBlock = errors.New("no data has arrived")

// Lender is a connection that may be able to lend its descriptor. A wrapper that transforms the bytes,
// as TLS does, must not implement it.
type Lender interface {
	// Lend makes h, which must be a zero Handle, valid until the connection is closed. It reports false if
	// the connection is closed, has lent its descriptor before, or does not support handles.
	Lend(h *Handle) bool
}

// Conn is a TCP connection that can lend its descriptor. It is safe for concurrent use.
type Conn struct {
	*net.TCPConn // must be closed only through Conn

	mu     sync.Mutex // guards the following fields; acquired before Handle.mu
	handle *Handle    // nil until Lend
	closed bool
}

// Wrap returns a *Conn that takes ownership of c if c is a *net.TCPConn. Otherwise it returns c.
func Wrap(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		return &Conn{TCPConn: tcp}
	}
	return c
}

// Lend implements Lender.
func (c *Conn) Lend(h *Handle) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !supported || c.closed || c.handle != nil {
		return false
	}
	raw, err := c.SyscallConn()
	if err != nil || raw.Control(func(fd uintptr) { h.set(int32(fd), true) }) != nil {
		return false
	}
	c.handle = h
	return true
}

// Close revokes the handle, waits for its calls in progress, and closes the connection.
func (c *Conn) Close() error {
	c.mu.Lock()
	if c.closed = true; c.handle != nil {
		c.handle.set(0, false)
		c.handle = nil
	}
	c.mu.Unlock()
	return c.TCPConn.Close()
}

// Handle gives access to a connection's descriptor. It ignores the connection's deadlines, and does not
// wait for its reads and writes: the user must keep them in order. The zero value behaves like the handle
// of a closed connection. A Handle is safe for concurrent use.
type Handle struct {
	mu    sync.RWMutex // guards the following fields; held for reading during a call
	fd    int32
	valid bool
}

func (h *Handle) set(fd int32, valid bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fd, h.valid = fd, valid
}

// Control calls f with the descriptor and returns its error, or returns net.ErrClosed. f must not block,
// use the handle or close the connection.
func (h *Handle) Control(f func(fd int) error) error {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if !h.valid {
		return net.ErrClosed
	}
	return f(int(h.fd))
}
