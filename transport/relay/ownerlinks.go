package relay

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// linkPool keeps one outbound link per peer. It dials on demand and closes idle links.
type linkPool struct {
	relay *Relay
	dial  func(ctx context.Context, node string) (net.Conn, error)

	mu      sync.Mutex               // guards the following fields and outboundLink.used
	byNode  map[string]*outboundLink // includes links that are still connecting
	reaping bool                     // reap is running
}

// connect returns an established link to node. Canceling ctx does not abort the dial.
func (p *linkPool) connect(ctx context.Context, node string) (*outboundLink, error) {
	l := p.get(node)
	if l == nil {
		return nil, problem.ErrClosed
	}
	select {
	case <-l.ready:
		return l, l.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// get returns the link to node, and starts dialing if needed. It returns nil if the relay is
// closed.
func (p *linkPool) get(node string) *outboundLink {
	tasks := p.relay.tasks
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.byNode[node]
	if l == nil {
		l = &outboundLink{relay: p.relay, node: node, ready: make(chan struct{}), flowControl: newFlowControl(tasks.spawn)}
		if !tasks.spawn(l.run) {
			return nil
		}
		p.byNode[node] = l
		if !p.reaping {
			p.reaping = tasks.spawn(p.reap)
		}
	}
	l.used = time.Now()
	return l
}

// connected installs a link's connection, and aborts it if the relay has been closed meanwhile.
func (p *linkPool) connected(l *outboundLink, c *wire.Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.Link = c
	if p.relay.tasks.ctx.Err() != nil {
		c.Abort(problem.ErrClosed)
	}
}

func (p *linkPool) forget(l *outboundLink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byNode[l.node] == l {
		delete(p.byNode, l.node)
	}
}

// abort breaks all links. The relay's tasks must already be stopped.
func (p *linkPool) abort() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.byNode {
		l.abort(problem.ErrClosed)
	}
}

// reap closes idle links until none is left or the relay is closed.
func (p *linkPool) reap() {
	idle := p.relay.cfg.IdleTimeout
	tick := time.NewTicker(idle)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-p.relay.tasks.ctx.Done():
			return
		}
		busy := make(map[ownerRoute]bool)
		for _, st := range p.relay.streams.all() {
			st.markRoutes(busy)
		}
		if !p.closeIdle(busy, idle) {
			return
		}
	}
}

// closeIdle reports whether any links remain.
func (p *linkPool) closeIdle(busy map[ownerRoute]bool, idle time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.byNode {
		if l.Link != nil && !busy[l] && time.Since(l.used) >= idle && l.Queue.Empty() {
			l.abort(errLinkIdle)
		}
	}
	p.reaping = len(p.byNode) > 0
	return p.reaping
}

func (p *linkPool) addStats(s *Stats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.byNode {
		if l.Link != nil && !l.Broken() {
			s.OwnerLinks++
			s.InFlightBytes += l.flowControl.inFlight()
			s.QueuedBytes += l.Queue.Size()
		}
	}
}
