package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Node-to-node requests and their responses are single frames with a 4-byte length prefix. A
// connection carries one request at a time.

const (
	// maxRequestBytes limits a request or response. A report on all shards must fit within it.
	maxRequestBytes = 1 << 20
	// RequestTimeout limits the duration of a request. A membership change must fit within it.
	RequestTimeout = 10 * time.Second
)

// Request sends a request over a new connection and returns the response. After an error the
// outcome is unknown.
func (m *Mux) Request(ctx context.Context, node string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	conn, err := m.dialPeer(ctx, node, wire.ConnRequests)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // the exchange is over
	return exchange(ctx, conn, node, request)
}

// Poll is like Request, but for idempotent requests: it reuses a pooled connection and retries if
// the peer has closed it. Nodes poll many times per second during recovery, and a TLS handshake for
// each poll can make a CPU-starved node miss its heartbeats.
func (m *Mux) Poll(ctx context.Context, node string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	if conn := m.idle.get(node); conn != nil {
		if reply, err := m.pollOver(ctx, conn, node, request); err == nil || ctx.Err() != nil {
			return reply, err
		}
	}
	conn, err := m.dialPeer(ctx, node, wire.ConnRequests)
	if err != nil {
		return nil, err
	}
	return m.pollOver(ctx, conn, node, request)
}

func (m *Mux) pollOver(ctx context.Context, conn net.Conn, node string, request []byte) ([]byte, error) {
	reply, err := exchange(ctx, conn, node, request)
	if err != nil {
		conn.Close() //nolint:errcheck // the first error is returned
		return nil, err
	}
	m.idle.put(node, conn)
	return reply, nil
}

// RequestOver is like Request, but uses a connection that the caller has just dialed, and closes it
// afterwards. ctx must have a deadline.
func (m *Mux) RequestOver(ctx context.Context, conn net.Conn, node string, request []byte) ([]byte, error) {
	conn, err := m.sendHello(ctx, conn, node, wire.ConnRequests)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // the exchange is over
	return exchange(ctx, conn, node, request)
}

// exchange sends a request and reads the response. It closes conn if ctx is done first.
func exchange(ctx context.Context, conn net.Conn, node string, request []byte) ([]byte, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() }) //nolint:errcheck // only interrupts the exchange
	defer stop()
	frame, err := lengthPrefixed(request)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(frame); err != nil {
		return nil, fmt.Errorf("cluster: request to %s: %w", node, err)
	}
	reply, err := wire.ReadFrame(bufio.NewReader(conn), nil, maxRequestBytes)
	if err != nil {
		return nil, fmt.Errorf("cluster: request to %s: %w", node, err)
	}
	return reply, nil
}

func lengthPrefixed(data []byte) ([]byte, error) {
	if len(data) > maxRequestBytes {
		return nil, fmt.Errorf("cluster: peer message of %d bytes exceeds the limit of %d", len(data), maxRequestBytes)
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, len(data)+4), uint32(len(data)))
	return append(frame, data...), nil
}

// serveRequests serves a connection until the peer closes it or it is idle for RequestTimeout.
func (m *Mux) serveRequests(conn net.Conn, r *bufio.Reader) error {
	for conn.SetDeadline(time.Now().Add(RequestTimeout)) == nil {
		request, err := wire.ReadFrame(r, nil, maxRequestBytes)
		if err != nil {
			break
		}
		ctx, cancel := context.WithTimeout(m.ctx, RequestTimeout)
		reply, err := m.cfg.Handler(ctx, request)
		cancel()
		if err != nil {
			return err
		}
		if reply, err = lengthPrefixed(reply); err != nil {
			return err
		}
		if _, err := conn.Write(reply); err != nil {
			break
		}
	}
	return nil //nolint:nilerr // a disconnect is not a protocol error
}

// idleTimeout is how long a connection is kept for the next poll. It is short because the peer may
// vanish unnoticed, and a poll on the old connection then blocks for the whole request timeout. For
// less frequent polls, the cost of a new handshake does not matter.
const idleTimeout = time.Second

// idleConnPool pools at most one connection per node. The zero value is ready to use.
type idleConnPool struct {
	mu     sync.Mutex // guards the following fields
	conns  map[string]idleConn
	closed bool
}

type idleConn struct {
	conn   net.Conn
	expiry *time.Timer // closes conn when it fires; whoever stops the timer owns conn
}

func (c *idleConnPool) get(node string) net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle, ok := c.conns[node]
	delete(c.conns, node)
	if !ok || !idle.expiry.Stop() {
		return nil
	}
	return idle.conn
}

// put pools an idle connection, or closes it if the pool already has one.
func (c *idleConnPool) put(node string, conn net.Conn) {
	c.mu.Lock()
	_, has := c.conns[node]
	keep := !has && !c.closed
	if keep {
		if c.conns == nil {
			c.conns = make(map[string]idleConn)
		}
		c.conns[node] = idleConn{conn, time.AfterFunc(idleTimeout, func() { c.expire(node, conn) })}
	}
	c.mu.Unlock()
	if !keep {
		conn.Close() //nolint:errcheck // the connection is idle
	}
}

func (c *idleConnPool) expire(node string, conn net.Conn) {
	c.mu.Lock()
	if c.conns[node].conn == conn {
		delete(c.conns, node)
	}
	c.mu.Unlock()
	conn.Close() //nolint:errcheck // the connection is idle
}

// close closes all connections and disables pooling.
func (c *idleConnPool) close() {
	c.mu.Lock()
	conns := c.conns
	c.conns, c.closed = nil, true
	c.mu.Unlock()
	for _, idle := range conns {
		idle.expiry.Stop()
		idle.conn.Close() //nolint:errcheck // the connection is idle
	}
}
