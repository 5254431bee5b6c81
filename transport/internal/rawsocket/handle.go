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
	// the connection is closed, has lent its descriptor before, or does not support handles. No read or
	// write may be in progress, and from now on at most one of each.
	Lend(h *Handle) bool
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
