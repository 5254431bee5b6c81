package transport

import (
	"io"
	"net"
	"sync"
	"time"
)

const (
	// maxRejecting limits the excess connections that are being sent a 503. Others are just closed.
	maxRejecting  = 64
	rejectTimeout = time.Second
	// rejectDrainBytes is how much of the request is read, so that a reset does not discard the
	// 503.
	rejectDrainBytes = 64 << 10
)

const busyResponse = "HTTP/1.1 503 Service Unavailable\r\n" +
	"Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n" +
	"Retry-After: 1\r\nConnection: close\r\nContent-Length: 109\r\n\r\n" +
	`{"error":{"code":"overloaded","message":"The node has too many connections. Nothing was done; try again."}}` + "\r\n"

// connRejecter sends a 503 on connections that exceed the limit.
type connRejecter struct {
	running sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	conns  map[net.Conn]struct{}
	closed bool
}

func newConnRejecter() *connRejecter {
	return &connRejecter{conns: make(map[net.Conn]struct{})}
}

// reject takes ownership of c. It does not block.
func (f *connRejecter) reject(c net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || len(f.conns) >= maxRejecting {
		c.Close() //nolint:errcheck // the connection is being discarded
		return
	}
	f.conns[c] = struct{}{}
	f.running.Go(func() {
		writeBusy(c)
		f.mu.Lock()
		delete(f.conns, c)
		f.mu.Unlock()
	})
}

func writeBusy(c net.Conn) {
	defer c.Close() //nolint:errcheck // the connection is being discarded
	if err := c.SetDeadline(time.Now().Add(rejectTimeout)); err != nil {
		return
	}
	if _, err := io.WriteString(c, busyResponse); err != nil {
		return
	}
	if half, ok := c.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, c, rejectDrainBytes)
	}
}

// close aborts the pending responses and waits for their goroutines.
func (f *connRejecter) close() {
	f.mu.Lock()
	f.closed = true
	for c := range f.conns {
		c.Close() //nolint:errcheck // the connection is being discarded
	}
	f.mu.Unlock()
	f.running.Wait()
}
