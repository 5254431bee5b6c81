package forward

import (
	"bufio"
	"errors"
	"math"
	"net"
	"os"
	"syscall"
	"time"
)

const (
	// maxHeaderBytes limits the headers of a response, including those of 1xx responses.
	maxHeaderBytes = 10 << 20
	// readBytes is the size of a connection's read buffer.
	readBytes = 4 << 10
)

var errHeadersTooLarge = errors.New("transport: response headers from peer are too large")

// peerConn is a connection to a peer. It carries one request at a time and has no goroutine of its
// own.
type peerConn struct {
	net.Conn

	node     string
	liveness *peerLiveness
	reader   *bufio.Reader
	raw      net.Conn        // the connection beneath TLS
	socket   syscall.RawConn // nil if raw is not an OS socket

	// Owned by the current request.
	limit int64 // bytes that may still be read
	ended bool  // a Read has failed

	since time.Time // when it became idle; guarded by the pool's mu
}

func newPeerConn(conn net.Conn, node string, liveness *peerLiveness) *peerConn {
	c := &peerConn{Conn: conn, node: node, liveness: liveness, raw: conn, limit: math.MaxInt64}
	if secure, ok := conn.(interface{ NetConn() net.Conn }); ok {
		c.raw = secure.NetConn()
	}
	if socket, ok := c.raw.(syscall.Conn); ok {
		c.socket, _ = socket.SyscallConn() // fails only if closed, which the first write detects
	}
	c.reader = bufio.NewReaderSize(c, readBytes)
	return c
}

// Read implements net.Conn and enforces limit.
func (c *peerConn) Read(p []byte) (int, error) {
	if c.limit <= 0 {
		return 0, errHeadersTooLarge
	}
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.liveness.received()
	}
	c.limit -= int64(n)
	c.ended = c.ended || err != nil
	return n, err
}

// clean reports whether the connection has seen no read error and no unsolicited data.
func (c *peerConn) clean() bool { return !c.ended && c.reader.Buffered() == 0 }

// reusable reports, without blocking, whether an idle connection is still open and clean.
func (c *peerConn) reusable() bool {
	if !c.clean() {
		return false
	}
	if c.socket != nil {
		return nothingArrived(c.socket)
	}
	var one [1]byte
	if err := c.SetReadDeadline(longAgo()); err != nil {
		return false
	}
	n, err := c.Conn.Read(one[:])
	return n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && c.SetReadDeadline(time.Time{}) == nil
}

// interrupt aborts pending reads and writes. It is safe for concurrent use.
func (c *peerConn) interrupt() {
	_ = c.SetDeadline(longAgo()) // fails only if already closed
}

// drop closes the connection without a TLS close_notify, which could block.
func (c *peerConn) drop() {
	if c.raw != c.Conn {
		c.raw.Close() //nolint:errcheck // the connection is being discarded
	}
	c.Close() //nolint:errcheck // the connection is being discarded
}

func longAgo() time.Time { return time.Unix(1, 0) }
