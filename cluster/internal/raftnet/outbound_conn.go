package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// writeTimeout limits one write to a peer that does not read.
const writeTimeout = 10 * time.Second

// outboundConn is the current connection of a peerLink. The link's goroutine writes to it, and a
// second goroutine reads the responses.
type outboundConn struct {
	// Immutable after newOutboundConn.
	link   *peerLink
	conn   net.Conn
	gone   chan struct{} // closed when the reader exits
	closer sync.Once

	received atomic.Int64 // Unix nanoseconds of the last frame; 0 before the first

	// Guarded by link.mu.
	pending   map[uint64]*outboundRPC // sent and awaiting a response
	lastID    uint64
	oldest    time.Time     // start of the current wait for a response; zero if there is none
	noticed   time.Time     // arrival of the peer's latest overload notice
	peerGrace time.Duration // the time announced in that notice

	// Used only by the sending goroutine.
	beats []numberedRPC
}

type numberedRPC struct {
	id  uint64
	rpc *outboundRPC
}

// outgoingMessage is a message being sent, possibly in several frames.
type outgoingMessage struct {
	numberedRPC

	started bool
	bytes   []byte // unsent remainder
}

func newOutboundConn(l *peerLink, raw net.Conn) *outboundConn {
	c := &outboundConn{link: l, conn: raw, gone: make(chan struct{}), pending: make(map[uint64]*outboundRPC)}
	l.mux.running.Go(c.receive)
	return c
}

func (c *outboundConn) close() {
	c.closer.Do(func() { c.conn.Close() }) //nolint:errcheck // unacknowledged RPCs are resent
}

// send writes the link's RPCs until the connection closes, then waits for the reader.
func (c *outboundConn) send(ctx context.Context) {
	defer func() {
		c.close()
		<-c.gone
	}()
	var buf []byte
	for ctx.Err() == nil {
		buf = c.collect(buf[:0])
		if len(buf) == 0 {
			select {
			case <-c.link.wake:
				if c.link.kind == wire.ConnAppends {
					runtime.Gosched() // let the other groups of the round queue their appends
				}
			case <-c.gone:
				return
			case <-ctx.Done():
			}
			continue
		}
		if c.conn.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil {
			return
		}
		if _, err := c.conn.Write(buf); err != nil {
			return
		}
		if cap(buf) > 2*wire.MaxFrameBytes {
			buf = nil
		}
	}
}

// collect fills buf with about one full frame of data: first the due heartbeats, then one frame per
// group in round-robin order.
func (c *outboundConn) collect(buf []byte) []byte {
	buf = c.appendBeats(buf)
	for len(buf) < wire.MaxFrameBytes {
		q := c.nextQueue()
		if q == nil {
			break
		}
		buf = c.appendFrame(buf, q.partial)
		c.requeue(q)
	}
	return buf
}

// appendBeats puts all heartbeats that are due into one frame.
func (c *outboundConn) appendBeats(buf []byte) []byte {
	l := c.link
	l.mu.Lock()
	beats := c.beats[:0]
	if l.due && l.conn == c {
		l.due = false
		now, sent := time.Now(), l.mux.cfg.Clock()
		for _, h := range l.held {
			if !l.mux.cfg.Stalled(h.call.transport.group) {
				beat := l.nextHeartbeatLocked(h, now, sent)
				beats = append(beats, numberedRPC{id: c.track(beat), rpc: beat})
			}
		}
	}
	l.mu.Unlock()
	if len(beats) > 0 {
		start := len(buf)
		buf = binary.AppendUvarint(wire.BeginFrame(buf, wire.FrameHeartbeats), uint64(len(beats)))
		for _, b := range beats {
			buf = wire.AppendHeartbeat(buf, wire.Heartbeat{Address: b.rpc.address(), ID: b.id, Term: b.rpc.message.Term})
		}
		buf = wire.EndFrame(buf, start)
	}
	clear(beats)
	c.beats = beats
	return buf
}

// track registers an RPC as pending and returns its ID. The caller holds link.mu.
func (c *outboundConn) track(rpc *outboundRPC) uint64 {
	c.lastID++
	c.pending[c.lastID] = rpc
	if c.oldest.IsZero() {
		c.oldest = time.Now()
	}
	return c.lastID
}

// nextQueue returns the next queue to send from, or nil. The queue's partial field holds the
// message to send. nextQueue skips stalled groups. It also skips new multi-frame messages while
// wire.MaxOpenMessages of them are already in progress.
func (c *outboundConn) nextQueue() *rpcQueue {
	l := c.link
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != c {
		return nil
	}
	for i := 0; i < len(l.ready); i++ {
		q := l.ready[i]
		if q.partial == nil && len(q.rpcs) == 0 { // its RPCs have expired
			q.scheduled = false
			l.ready = slices.Delete(l.ready, i, i+1)
			i--
			continue
		}
		if l.kind == wire.ConnAppends && l.mux.cfg.Stalled(q.group) {
			continue
		}
		if q.partial == nil {
			next := q.rpcs[0]
			large := next.message.Size() > wire.MaxFrameBytes-wire.FrameOverhead
			if large && l.open == wire.MaxOpenMessages {
				continue
			}
			if large {
				l.open++
			}
			q.rpcs = slices.Delete(q.rpcs, 0, 1)
			next.sent = l.mux.cfg.Clock()
			q.partial = &outgoingMessage{numberedRPC: numberedRPC{id: c.track(next), rpc: next}}
		}
		q.scheduled = false
		l.ready = slices.Delete(l.ready, i, i+1)
		return q
	}
	return nil
}

// appendFrame appends the message's next frame. Encoding is deferred until now so that queued
// messages are not held in memory twice.
func (c *outboundConn) appendFrame(buf []byte, o *outgoingMessage) []byte {
	start := len(buf)
	message := &o.rpc.message
	if !o.started && message.Size() <= wire.MaxFrameBytes-wire.FrameOverhead {
		buf = wire.BeginFrame(buf, wire.FrameMessage)
		buf = binary.AppendUvarint(wire.AppendAddress(buf, o.rpc.address()), o.id)
		return wire.EndFrame(wire.AppendMessage(buf, message), start)
	}
	if o.started {
		buf = wire.BeginFrame(buf, wire.FrameMore)
		buf = binary.AppendUvarint(wire.AppendAddress(buf, o.rpc.address()), o.id)
	} else {
		o.started = true
		o.bytes = wire.AppendMessage(make([]byte, 0, message.Size()), message)
		buf = wire.BeginFrame(buf, wire.FrameFirst)
		buf = binary.AppendUvarint(wire.AppendAddress(buf, o.rpc.address()), o.id)
		buf = binary.AppendUvarint(buf, uint64(len(o.bytes)))
	}
	n := min(len(o.bytes), wire.MaxFrameBytes-wire.FrameOverhead)
	buf = append(buf, o.bytes[:n]...)
	o.bytes = o.bytes[n:]
	return wire.EndFrame(buf, start)
}

// requeue ends the queue's turn and schedules it again if it has more to send.
func (c *outboundConn) requeue(q *rpcQueue) {
	l := c.link
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(q.partial.bytes) == 0 {
		if q.partial.started {
			l.open--
		}
		q.partial = nil
	}
	if q.partial != nil || len(q.rpcs) > 0 {
		l.schedule(q)
	}
}

// receive delivers responses until the connection closes.
func (c *outboundConn) receive() {
	defer close(c.gone)
	r := bufio.NewReader(c.conn)
	var data []byte
	var responses []wire.NumberedResponse
	var rpcs []*outboundRPC
	var err error
	for {
		if data, err = wire.ReadFrame(r, data, wire.MaxFrameBytes); err != nil {
			break
		}
		if responses, err = wire.DecodeResponses(responses[:0], data); err != nil {
			c.link.mux.log.Warn("raft connection broken", "peer", c.link.node, "error", err)
			break
		}
		now := time.Now()
		if c.received.Swap(now.UnixNano()) == 0 {
			c.link.sibling.skipBackoff()
		}
		rpcs = c.match(rpcs[:0], responses, now)
		for _, rpc := range rpcs {
			rpc.complete()
		}
		clear(rpcs)
	}
	c.close()
}

// match pairs responses with pending RPCs and returns the completed RPCs. If an append should be
// retried, match keeps it for the link's next tick instead.
func (c *outboundConn) match(rpcs []*outboundRPC, responses []wire.NumberedResponse, now time.Time) []*outboundRPC {
	l := c.link
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range responses {
		if grace, ok := a.Overload(); ok {
			c.noticed, c.peerGrace = now, grace
			continue
		}
		rpc := c.pending[a.ID]
		if rpc == nil {
			continue // expired
		}
		delete(c.pending, a.ID)
		rpc.response = a.Response
		if rpc.shouldRetry() {
			l.rejected = append(l.rejected, rpc)
		} else {
			rpcs = append(rpcs, rpc)
		}
	}
	c.oldest = time.Time{}
	if len(c.pending) > 0 {
		c.oldest = now
	}
	return rpcs
}

// removeExpired removes abandoned and timed-out pending RPCs and appends them to the given slice.
func (c *outboundConn) removeExpired(late []*outboundRPC, now time.Time) []*outboundRPC {
	for id, rpc := range c.pending {
		if rpc.expired(now) {
			delete(c.pending, id)
			late = append(late, rpc)
		}
	}
	return late
}

// isDead reports whether the peer has sent nothing for two heartbeat timeouts while a response was
// due. A live peer responds to every heartbeat frame immediately, even if its groups are stuck.
func (c *outboundConn) isDead(now time.Time) bool {
	return !c.oldest.IsZero() && now.Sub(c.oldest) > 2*c.link.mux.cfg.Timeout+c.link.mux.cfg.Load.Grace()
}
