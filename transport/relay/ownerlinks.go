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
type ownerLinks struct {
	relay *Relay
	dial  func(ctx context.Context, node string) (net.Conn, error)

	mu     sync.Mutex            // guards the following fields and outboundLink.used
	byNode map[string]*ownerLink // includes links that are still connecting
	tended bool                  // reap is running
}

// connect returns an established link to node. Canceling ctx does not abort the dial.
func (ls *ownerLinks) to(ctx context.Context, node string) (*ownerLink, error) {
	l := ls.get(node)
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
func (ls *ownerLinks) get(node string) *ownerLink {
	tasks := ls.relay.tasks
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byNode[node]
	if l == nil {
		l = &ownerLink{relay: ls.relay, node: node, ready: make(chan struct{}), credit: newCredit(tasks.spawn)}
		if !tasks.spawn(l.run) {
			return nil
		}
		ls.byNode[node] = l
		if !ls.tended {
			ls.tended = tasks.spawn(ls.tend)
		}
	}
	l.used = time.Now()
	return l
}

// connected installs a link's connection, and aborts it if the relay has been closed meanwhile.
func (ls *ownerLinks) connected(l *ownerLink, c *wire.Link) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l.Link = c
	if ls.relay.tasks.ctx.Err() != nil {
		c.BreakOff(problem.ErrClosed)
	}
}

func (ls *ownerLinks) forget(l *ownerLink) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.byNode[l.node] == l {
		delete(ls.byNode, l.node)
	}
}

// abort breaks all links. The relay's tasks must already be stopped.
func (ls *ownerLinks) breakOff() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.byNode {
		l.breakOff(problem.ErrClosed)
	}
}

// reap closes idle links until none is left or the relay is closed.
func (ls *ownerLinks) tend() {
	idle := ls.relay.cfg.Idle
	tick := time.NewTicker(idle)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ls.relay.tasks.ctx.Done():
			return
		}
		busy := make(map[way]bool)
		for _, r := range ls.relay.rooms.all() {
			r.uses(busy)
		}
		if !ls.closeIdle(busy, idle) {
			return
		}
	}
}

// closeIdle reports whether any links remain.
func (ls *ownerLinks) closeIdle(busy map[way]bool, idle time.Duration) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.byNode {
		if l.Link != nil && !busy[l] && time.Since(l.used) >= idle && l.Queue.Empty() {
			l.breakOff(errLinkIdle)
		}
	}
	ls.tended = len(ls.byNode) > 0
	return ls.tended
}

func (ls *ownerLinks) count(s *Stats) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.byNode {
		if l.Link != nil && !l.Broken() {
			s.OwnerLinks++
			s.UnderWayBytes += l.credit.underWay()
			s.QueuedBytes += l.Queue.Size()
		}
	}
}
