package raftnet

import (
	"net"
	"sync"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// maxInbound bounds the accepted connections.
const maxInbound = 1024

// inboundConns tracks incoming connections and their goroutines.
type inboundConns struct {
	running sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	conns  map[net.Conn]struct{}
	newest map[inboundKey]net.Conn // the peer's newest connection for control or appends
	closed bool
}

// inboundKey identifies a link, which has at most one live connection.
type inboundKey struct {
	node string
	kind wire.ConnKind
}

func newInboundConns() *inboundConns {
	return &inboundConns{conns: make(map[net.Conn]struct{}), newest: make(map[inboundKey]net.Conn)}
}

// serve runs receive on a new goroutine, or closes conn if the connection limit is reached.
func (a *inboundConns) serve(conn net.Conn, receive func(net.Conn)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || len(a.conns) >= maxInbound {
		conn.Close() //nolint:errcheck // the peer will dial again
		return
	}
	a.conns[conn] = struct{}{}
	a.running.Go(func() {
		defer a.forget(conn)
		receive(conn)
	})
}

func (a *inboundConns) forget(conn net.Conn) {
	conn.Close() //nolint:errcheck // both ends know how to go on
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.conns, conn)
	for key, newest := range a.newest {
		if newest == conn {
			delete(a.newest, key)
		}
	}
}

// replace closes the previous connection of the same link, which may be half-open.
func (a *inboundConns) replace(key inboundKey, conn net.Conn) {
	a.mu.Lock()
	earlier := a.newest[key]
	a.newest[key] = conn
	a.mu.Unlock()
	if earlier != nil {
		earlier.Close() //nolint:errcheck // the peer has given it up
	}
}

// close closes all connections and rejects new ones.
func (a *inboundConns) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	for conn := range a.conns {
		conn.Close() //nolint:errcheck // see above
	}
}

// wait waits for the serving goroutines. It must follow close.
func (a *inboundConns) wait() { a.running.Wait() }
