package transport

import (
	"io"
	"net"
	"sync"
	"time"
)

const (
	// maxRejecting limits the excess connections that are being sent a 503. Others are just closed.
	goodbyes    = 64
	goodbyeTime = time.Second
	// rejectDrainBytes is how much of the request is read, so that a reset does not discard the
	// 503.
	goodbyeBytes = 64 << 10
)

const busyAnswer = "HTTP/1.1 503 Service Unavailable\r\n" +
	"Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n" +
	"Retry-After: 1\r\nConnection: close\r\nContent-Length: 109\r\n\r\n" +
	`{"error":{"code":"overloaded","message":"The node has too many connections. Nothing was done; try again."}}` + "\r\n"

// connRejecter sends a 503 on connections that exceed the limit.
type refuser struct {
	running sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	conns  map[net.Conn]struct{}
	closed bool
}

func newRefuser() *refuser {
	return &refuser{conns: make(map[net.Conn]struct{})}
}

// reject takes ownership of c. It does not block.
func (f *refuser) refuse(c net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || len(f.conns) >= goodbyes {
		c.Close() //nolint:errcheck // it is cut off
		return
	}
	f.conns[c] = struct{}{}
	f.running.Go(func() {
		sayGoodbye(c)
		f.mu.Lock()
		delete(f.conns, c)
		f.mu.Unlock()
	})
}

func sayGoodbye(c net.Conn) {
	defer c.Close() //nolint:errcheck // nothing was taken from it
	if err := c.SetDeadline(time.Now().Add(goodbyeTime)); err != nil {
		return
	}
	if _, err := io.WriteString(c, busyAnswer); err != nil {
		return
	}
	if half, ok := c.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, c, goodbyeBytes)
	}
}

// close aborts the pending responses and waits for their goroutines.
func (f *refuser) close() {
	f.mu.Lock()
	f.closed = true
	for c := range f.conns {
		c.Close() //nolint:errcheck // it is cut off
	}
	f.mu.Unlock()
	f.running.Wait()
}
