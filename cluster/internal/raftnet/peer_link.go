package raftnet

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// peerLink queues and sends RPCs of one kind (control or appends) to one peer, for all groups. It
// dials on demand. After a reconnect it resends the unacknowledged RPCs that have not timed out.
type peerLink struct {
	// Immutable after newPeerLinkPair.
	mux       *Mux
	node      string
	kind      wire.ConnKind
	sibling   *peerLink     // the other link to the peer
	wake      chan struct{} // capacity 1; wakes run
	reachable chan struct{} // capacity 1; see skipBackoff

	mu       sync.Mutex // guards the following fields
	queues   map[wire.GroupID]*rpcQueue
	ready    []*rpcQueue      // non-empty queues in round-robin order
	open     int              // number of partly sent messages
	held     []*heldHeartbeat // at most one per group and follower
	due      bool             // the heartbeats should be sent now
	rejected []*outboundRPC   // rejected appends, resent at the next tick
	conn     *outboundConn    // nil: not connected
	running  bool             // run has been started
	closed   bool
}

// rpcQueue holds one group's unsent RPCs in order.
type rpcQueue struct {
	group     wire.GroupID
	rpcs      []*outboundRPC
	partial   *outgoingMessage // the message being sent, or nil; used only by the run goroutine
	scheduled bool
}

type peerLinkPair struct {
	control *peerLink
	appends *peerLink
}

func newPeerLinkPair(m *Mux, node string) *peerLinkPair {
	link := func(kind wire.ConnKind) *peerLink {
		return &peerLink{
			mux: m, node: node, kind: kind, wake: make(chan struct{}, 1), reachable: make(chan struct{}, 1),
			queues: make(map[wire.GroupID]*rpcQueue),
		}
	}
	p := &peerLinkPair{control: link(wire.ConnControl), appends: link(wire.ConnAppends)}
	p.control.sibling, p.appends.sibling = p.appends, p.control
	return p
}

// enqueue queues an RPC. If it returns nil, the RPC will be completed.
func (l *peerLink) enqueue(c *outboundRPC) error {
	if c.message.Size() > wire.MaxMessageBytes {
		return errRPCTooLarge
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return errMuxClosed
	}
	if c.message.Kind == wire.MessageHeartbeat {
		if len(l.held) >= wire.MaxHeartbeats {
			return errQueueFull
		}
		l.held = append(l.held, &heldHeartbeat{call: c, since: time.Now()})
	} else {
		q := l.queue(c.transport.group)
		if len(q.rpcs) >= maxQueuedRPCs {
			return errQueueFull
		}
		q.rpcs = append(q.rpcs, c)
		l.schedule(q)
		if !c.lazy {
			l.signal()
		}
	}
	if !l.running {
		l.running = true
		l.mux.running.Go(l.run)
	}
	l.mux.tickSoon()
	return nil
}

func (l *peerLink) queue(group wire.GroupID) *rpcQueue {
	q := l.queues[group]
	if q == nil {
		q = &rpcQueue{group: group}
		l.queues[group] = q
	}
	return q
}

func (l *peerLink) schedule(q *rpcQueue) {
	if !q.scheduled {
		q.scheduled = true
		l.ready = append(l.ready, q)
	}
}

func (l *peerLink) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// skipBackoff ends the current or next pause between dials. It is called when the peer first responds
// on the sibling link. Otherwise a restarted peer could get heartbeats up to maxDialPause before
// appends, or the reverse.
func (l *peerLink) skipBackoff() {
	select {
	case l.reachable <- struct{}{}:
	default:
	}
}

// run connects whenever there is something to send, and sends it.
func (l *peerLink) run() {
	ctx := l.mux.ctx
	dials := 0 // since the peer last responded
	for l.await(ctx) {
		conn, err := l.connect(ctx, &dials)
		if err != nil {
			continue // the mux is closing, or nothing is left to send
		}
		conn.send(ctx)
		conn.close()
		if conn.received.Load() != 0 {
			dials = 0
		}
		l.requeuePending(conn)
	}
	l.failAll()
}

// await blocks until there is something to send. It returns false when the mux closes.
func (l *peerLink) await(ctx context.Context) bool {
	for ctx.Err() == nil {
		if l.hasWork() {
			return true
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
		}
	}
	return false
}

func (l *peerLink) hasWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.ready) > 0 || l.due
}

// connect dials with exponential backoff until it succeeds or nothing is left to send.
func (l *peerLink) connect(ctx context.Context, dials *int) (*outboundConn, error) {
	for {
		if *dials > 0 {
			select {
			case <-time.After(retry.Backoff{First: minDialPause, Max: maxDialPause}.After(*dials)):
			case <-l.reachable:
			case <-ctx.Done():
			}
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !l.hasWork() {
			return nil, errRPCTimeout
		}
		raw, err := l.mux.dialPeer(ctx, l.mux.cfg.Dial, l.node, l.kind)
		*dials++
		if err != nil {
			continue
		}
		conn := newOutboundConn(l, raw)
		if !l.adopt(conn) {
			raw.Close() //nolint:errcheck // nothing was sent over it
			return nil, errMuxClosed
		}
		return conn, nil
	}
}

func (l *peerLink) adopt(conn *outboundConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.conn = conn
	}
	return !l.closed
}

// requeuePending requeues the unacknowledged RPCs of a closed connection. It runs on the link's
// goroutine, so no write is in progress.
func (l *peerLink) requeuePending(conn *outboundConn) {
	l.mu.Lock()
	var lost []*outboundRPC
	l.conn = nil
	// Prepend the newest first, to preserve order.
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(conn.pending))) {
		c := conn.pending[id]
		switch {
		case !c.repeatable():
			lost = append(lost, c)
		case c.message.Kind == wire.MessageHeartbeat: // its call is still held
		default:
			q := l.queue(c.transport.group)
			q.rpcs = slices.Insert(q.rpcs, 0, c)
		}
	}
	clear(conn.pending)
	l.open = 0
	for _, q := range l.queues {
		q.partial = nil
		if len(q.rpcs) > 0 {
			l.schedule(q)
		}
	}
	l.mu.Unlock()
	for _, c := range lost {
		c.fail(errConnLost)
	}
}

// tick triggers sending of the due heartbeats, retries rejected appends and fails expired RPCs.
// It reports whether the link needs another tick, and whether heartbeats are due.
func (l *peerLink) tick(now time.Time) (left, due bool) {
	l.mu.Lock()
	var late []*outboundRPC
	l.held = slices.DeleteFunc(l.held, func(h *heldHeartbeat) bool {
		expired := h.call.expired(now)
		if expired {
			late = append(late, h.call)
		}
		return expired
	})
	l.rejected, late = removeExpired(l.rejected, late, now)
	for _, q := range l.queues {
		q.rpcs, late = removeExpired(q.rpcs, late, now)
	}
	owed := false
	if l.conn != nil {
		late = l.conn.removeExpired(late, now)
		owed = len(l.conn.pending) > 0 || l.kind == wire.ConnControl && !l.conn.oldest.IsZero()
	}
	for _, c := range slices.Backward(l.rejected) {
		q := l.queue(c.transport.group)
		q.rpcs = slices.Insert(q.rpcs, 0, c)
		l.schedule(q)
	}
	l.rejected = nil
	l.due = l.heartbeatsDueLocked(now)
	if l.due || len(l.ready) > 0 {
		l.signal() // also resumes groups that were stalled
	}
	left, due = owed || len(l.held) > 0 || len(l.ready) > 0, l.due
	l.mu.Unlock()
	for _, c := range late {
		c.finish(c)
	}
	return left, due
}

// dead returns the connection if the peer is unresponsive, or nil.
func (l *peerLink) dead(now time.Time) *outboundConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil || !l.conn.isDead(now) {
		return nil
	}
	return l.conn
}

// blocked reports whether an RPC of the group would queue behind others that wait for a working
// connection, or that the peer has rejected.
func (l *peerLink) blocked(group wire.GroupID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.conn == nil:
		return len(l.ready) > 0
	case l.conn.received.Load() == 0:
		return len(l.ready) > 0 || len(l.conn.pending) > 0
	}
	return slices.ContainsFunc(l.rejected, func(c *outboundRPC) bool { return c.transport.group == group })
}

func (l *peerLink) connection() *outboundConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn
}

// close rejects new RPCs and closes the connection. The run goroutine then fails the queued RPCs.
func (l *peerLink) close() {
	l.mu.Lock()
	l.closed = true
	conn := l.conn
	l.mu.Unlock()
	if conn != nil {
		conn.close()
	}
}

func (l *peerLink) failAll() {
	l.mu.Lock()
	l.closed = true
	rpcs := l.rejected
	for _, h := range l.held {
		rpcs = append(rpcs, h.call)
	}
	for _, q := range l.queues {
		rpcs = append(rpcs, q.rpcs...)
		q.rpcs = nil
	}
	l.held, l.rejected = nil, nil
	l.mu.Unlock()
	for _, c := range rpcs {
		c.fail(errMuxClosed)
	}
}
