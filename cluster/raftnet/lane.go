package raftnet

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// peerLink queues and sends RPCs of one kind (control or appends) to one peer, for all groups. It
// dials on demand. After a reconnect it resends unacknowledged RPCs until their deadlines.
type lane struct {
	// Fixed after newLane.
	mux  *Mux
	node string
	use  wire.LaneUse
	wake chan struct{} // capacity 1; wakes run

	mu      sync.Mutex // guards the following fields
	queues  map[wire.GroupID]*callQueue
	turns   []*callQueue // non-empty queues in round-robin order
	open    int          // number of partly sent messages
	held    []*call      // heartbeats waiting for the next tick
	due     bool         // the heartbeats should be sent now
	refused []*call      // rejected appends, resent at the next tick
	conn    *laneConn    // nil: not connected
	running bool         // run has been started
	closed  bool
}

// rpcQueue holds one group's unsent RPCs in order.
type callQueue struct {
	group   wire.GroupID
	calls   []*call
	partial *outgoing // owned by run while it is not nil
	inTurns bool
}

func newLane(m *Mux, node string, use wire.LaneUse) *lane {
	return &lane{mux: m, node: node, use: use, wake: make(chan struct{}, 1), queues: make(map[wire.GroupID]*callQueue)}
}

// enqueue queues an RPC. If it returns nil, the RPC will be completed.
func (l *lane) enqueue(c *call) error {
	if c.message.Size() > wire.MaxMessageBytes {
		return errCallTooLarge
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return errMuxClosed
	}
	if c.message.Kind == wire.MessageHeartbeat {
		if len(l.held) >= wire.MaxHeartbeats {
			return errCallQueue
		}
		l.held = append(l.held, c)
	} else {
		q := l.queue(c.port.group)
		if len(q.calls) >= maxQueuedCalls {
			return errCallQueue
		}
		q.calls = append(q.calls, c)
		l.inTurns(q)
		l.signal()
	}
	if !l.running {
		l.running = true
		l.mux.running.Go(l.run)
	}
	l.mux.tickSoon()
	return nil
}

func (l *lane) queue(group wire.GroupID) *callQueue {
	q := l.queues[group]
	if q == nil {
		q = &callQueue{group: group}
		l.queues[group] = q
	}
	return q
}

// schedule adds q to the round-robin list unless it is already there.
func (l *lane) inTurns(q *callQueue) {
	if !q.inTurns {
		q.inTurns = true
		l.turns = append(l.turns, q)
	}
}

func (l *lane) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// run connects whenever there is something to send, and sends it.
func (l *lane) run() {
	ctx := l.mux.ctx
	var pause backoff
	for l.await(ctx) {
		conn, err := l.connect(ctx, &pause)
		if err != nil {
			continue // the mux is closing, or nothing is left to send
		}
		conn.send(ctx)
		conn.close()
		if conn.received.Load() != 0 {
			pause.reset() // the peer responded, so the connection was good
		}
		l.drop(conn)
	}
	l.failAll()
}

// await blocks until there is something to send. It returns false when the mux closes.
func (l *lane) await(ctx context.Context) bool {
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

func (l *lane) hasWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.turns) > 0 || l.due
}

// connect dials with exponential backoff until it succeeds or nothing is left to send.
func (l *lane) connect(ctx context.Context, pause *backoff) (*laneConn, error) {
	for {
		if err := pause.wait(ctx); err != nil {
			return nil, err
		}
		if !l.hasWork() {
			return nil, errCallTimeout
		}
		raw, err := l.mux.dialPeer(ctx, l.node, l.use)
		pause.longer()
		if err != nil {
			continue
		}
		conn := newLaneConn(l, raw)
		if !l.adopt(conn) {
			raw.Close() //nolint:errcheck // nothing was sent over it
			return nil, errMuxClosed
		}
		return conn, nil
	}
}

func (l *lane) adopt(conn *laneConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.conn = conn
	}
	return !l.closed
}

// requeuePending requeues the unacknowledged RPCs of a closed connection. It runs on the link's
// goroutine, so no write is in progress.
func (l *lane) drop(conn *laneConn) {
	l.mu.Lock()
	var lost []*call
	l.conn = nil
	ids := make([]uint64, 0, len(conn.pending))
	for id := range conn.pending {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	slices.Reverse(ids) // prepend the newest first, to preserve order
	for _, id := range ids {
		c := conn.pending[id]
		switch {
		case !c.repeatable():
			lost = append(lost, c)
		case c.message.Kind == wire.MessageHeartbeat:
			l.held = append(l.held, c)
		default:
			q := l.queue(c.port.group)
			q.calls = slices.Insert(q.calls, 0, c)
		}
	}
	clear(conn.pending)
	l.open = 0
	for _, q := range l.queues {
		q.partial = nil
		if len(q.calls) > 0 {
			l.inTurns(q)
		}
	}
	l.mu.Unlock()
	for _, c := range lost {
		c.fail(errCallBroken)
	}
}

// tick releases held heartbeats, retries rejected appends and expires RPCs. It reports whether the
// link needs another tick.
func (l *lane) tick(now time.Time) bool {
	l.mu.Lock()
	var late []*call
	l.held, late = overdue(l.held, late, now)
	l.refused, late = overdue(l.refused, late, now)
	for _, q := range l.queues {
		q.calls, late = overdue(q.calls, late, now)
	}
	owed := false
	if l.conn != nil {
		late = l.conn.overdue(late, now)
		owed = len(l.conn.pending) > 0 || l.use == wire.LaneControl && !l.conn.oldest.IsZero()
	}
	for _, c := range slices.Backward(l.refused) {
		q := l.queue(c.port.group)
		q.calls = slices.Insert(q.calls, 0, c)
		l.inTurns(q)
	}
	l.refused = nil
	l.due = len(l.held) > 0
	if l.due || len(l.turns) > 0 {
		l.signal() // also resumes groups that were stalled
	}
	left := owed || l.due || len(l.turns) > 0
	l.mu.Unlock()
	for _, c := range late {
		c.finish(c)
	}
	return left
}

// dead returns the connection if the peer is unresponsive, or nil.
func (l *lane) dead(now time.Time) *laneConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil || !l.conn.isDead(now) {
		return nil
	}
	return l.conn
}

func (l *lane) connection() *laneConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn
}

// close rejects new RPCs and closes the connection. run then fails the queued RPCs.
func (l *lane) close() {
	l.mu.Lock()
	l.closed = true
	conn := l.conn
	l.mu.Unlock()
	if conn != nil {
		conn.close()
	}
}

func (l *lane) failAll() {
	l.mu.Lock()
	l.closed = true
	calls := append(l.held, l.refused...)
	for _, q := range l.queues {
		calls = append(calls, q.calls...)
		q.calls = nil
	}
	l.held, l.refused = nil, nil
	l.mu.Unlock()
	for _, c := range calls {
		c.fail(errMuxClosed)
	}
}
