package forward

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync"
	"time"
)

const (
	maxIdle   = 256
	idleTime  = 90 * time.Second
	sweepTime = idleTime / 3 // interval between checks for expired connections
)

var errPoolClosed = errors.New("transport: connection pool closed")

// connPool holds idle peer connections. They have no goroutine; get checks their health.
type pool struct {
	dial func(ctx context.Context, node string) (net.Conn, error)

	mu     sync.Mutex             // guards the following fields
	idle   map[string][]*peerConn // by node, most recently used last
	signs  map[string]*lifeSigns  // by node
	sweep  *time.Timer            // nil if no connection is idle
	closed bool
}

func (p *pool) signsOf(node string) *lifeSigns {
	p.mu.Lock()
	defer p.mu.Unlock()
	signs := p.signs[node]
	if signs == nil {
		signs = newLifeSigns()
		p.signs[node] = signs
	}
	return signs
}

// get returns an idle or new connection. After an error, the request certainly did not run.
func (p *pool) take(ctx context.Context, node string) (*peerConn, error) {
	for {
		c, err := p.pop(node)
		switch {
		case err != nil:
			return nil, err
		case c == nil:
			signs := p.signsOf(node)
			signs.sent() // a frozen node does not complete the handshake
			conn, err := p.dial(ctx, node)
			if err != nil {
				return nil, err
			}
			signs.heard()
			return newPeerConn(conn, node, signs), nil
		case c.stands():
			return c, nil
		}
		c.drop()
	}
}

func (p *pool) pop(node string) (*peerConn, error) {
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

// put returns a reusable connection to the pool.
func (p *pool) put(c *peerConn) {
	if !p.keep(c) {
		c.drop()
	}
}

func (p *pool) keep(c *peerConn) bool {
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

// expire closes the connections that have been idle for long, before the peer does.
func (p *pool) expire() {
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
	maps.DeleteFunc(p.signs, func(node string, s *lifeSigns) bool { return len(p.idle[node]) == 0 && s.old() })
	if len(p.idle) > 0 && !p.closed {
		p.sweep = time.AfterFunc(sweepTime, p.expire)
	}
}

// close closes the idle connections. The others are closed by put.
func (p *pool) close() {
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
