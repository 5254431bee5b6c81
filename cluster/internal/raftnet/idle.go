package raftnet

import (
	"net"
	"sync"
	"time"
)

// idleTimeout is how long a connection is kept for the next poll. It is short because reusing a
// half-open connection costs a full request timeout, and infrequent polls can afford a handshake.
const idleTimeout = time.Second

// idleConns pools at most one connection per node. The zero value is ready to use.
type idleConns struct {
	mu     sync.Mutex // guards the following fields
	conns  map[string]idleConn
	closed bool
}

type idleConn struct {
	conn   net.Conn
	expiry *time.Timer // closes conn; stopping the timer takes ownership of conn
}

// get removes and returns the connection to node, or nil.
func (c *idleConns) get(node string) net.Conn {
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
func (c *idleConns) put(node string, conn net.Conn) {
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
		conn.Close() //nolint:errcheck // nothing is under way
	}
}

func (c *idleConns) expire(node string, conn net.Conn) {
	c.mu.Lock()
	if c.conns[node].conn == conn {
		delete(c.conns, node)
	}
	c.mu.Unlock()
	conn.Close() //nolint:errcheck // nothing is under way
}

// close closes all connections and disables pooling.
func (c *idleConns) close() {
	c.mu.Lock()
	conns := c.conns
	c.conns, c.closed = nil, true
	c.mu.Unlock()
	for _, idle := range conns {
		idle.expiry.Stop()
		idle.conn.Close() //nolint:errcheck // nothing is under way
	}
}
