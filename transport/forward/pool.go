package forward

import (
	"bufio"
	"context"
	"errors"
	"maps"
	"math"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	maxIdle   = 256
	idleTime  = 90 * time.Second
	sweepTime = idleTime / 3 // interval between checks for expired connections
)

var errPoolClosed = errors.New("transport: connection pool closed")

// connPool holds idle peer connections. It checks a connection's health just before reuse.
type connPool struct {
	dial func(ctx context.Context, node string) (net.Conn, error)

	mu       sync.Mutex               // guards the following fields
	idle     map[string][]*peerConn   // by node, most recently used last
	liveness map[string]*peerLiveness // by node
	sweep    *time.Timer              // nil if no connection is idle
	closed   bool
}

func (p *connPool) livenessOf(node string) *peerLiveness {
	p.mu.Lock()
	defer p.mu.Unlock()
	liveness := p.liveness[node]
	if liveness == nil {
		liveness = newPeerLiveness()
		p.liveness[node] = liveness
	}
	return liveness
}

// get returns an idle or new connection. If get fails, no part of the request has been sent.
func (p *connPool) get(ctx context.Context, node string) (*peerConn, error) {
	for {
		c, err := p.pop(node)
		switch {
		case err != nil:
			return nil, err
		case c == nil:
			liveness := p.livenessOf(node)
			liveness.sent() // a dial counts as a send, because a frozen node does not complete the handshake
			conn, err := p.dial(ctx, node)
			if err != nil {
				return nil, err
			}
			liveness.received()
			return newPeerConn(conn, node, liveness), nil
		case c.reusable():
			return c, nil
		}
		c.drop()
	}
}

func (p *connPool) pop(node string) (*peerConn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, errPoolClosed
	}
	idle := p.idle[node]
	if len(idle) == 0 {
		return nil, nil
	}
	c := idle[len(idle)-1]
	idle[len(idle)-1] = nil
	p.idle[node] = idle[:len(idle)-1]
	return c, nil
}

func (p *connPool) put(c *peerConn) {
	if !p.keep(c) {
		c.drop()
	}
}

func (p *connPool) keep(c *peerConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[c.node]
	if p.closed || len(idle) >= maxIdle {
		return false
	}
	c.since = time.Now()
	p.idle[c.node] = append(idle, c)
	if p.sweep == nil {
		p.sweep = time.AfterFunc(sweepTime, p.expire)
	}
	return true
}

// expire closes connections that have been idle for idleTime, before the peer times them out.
func (p *connPool) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sweep = nil
	for node, idle := range p.idle {
		old := 0
		for old < len(idle) && time.Since(idle[old].since) >= idleTime {
			idle[old].drop()
			old++
		}
		if old == len(idle) {
			delete(p.idle, node)
			continue
		}
		p.idle[node] = append([]*peerConn(nil), idle[old:]...)
	}
	maps.DeleteFunc(p.liveness, func(node string, s *peerLiveness) bool { return len(p.idle[node]) == 0 && s.expired() })
	if len(p.idle) > 0 && !p.closed {
		p.sweep = time.AfterFunc(sweepTime, p.expire)
	}
}

// close closes the idle connections. Connections in use are closed when they are returned.
func (p *connPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if p.sweep != nil {
		p.sweep.Stop()
	}
	for _, idle := range p.idle {
		for _, c := range idle {
			c.drop()
		}
	}
	clear(p.idle)
}

const (
	// maxHeaderBytes limits the headers of a response, including those of 1xx responses.
	maxHeaderBytes = 10 << 20
	readBytes      = 4 << 10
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

// Read implements net.Conn. It fails once c.limit bytes have been read.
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
