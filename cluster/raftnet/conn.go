package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// writeTimeout bounds one write to a peer that does not read.
const writeTimeout = 10 * time.Second

// outboundConn is the current connection of a peerLink. The link's goroutine writes to it, and a
// second goroutine reads the responses.
type laneConn struct {
	// Fixed after newLaneConn.
	lane   *lane
	conn   net.Conn
	gone   chan struct{} // closed when the reader exits
	closer sync.Once

	received atomic.Int64 // Unix nanoseconds of the last frame; 0 before the first

	// Guarded by link.mu.
	pending map[uint64]*call // sent and awaiting a response
	lastID  uint64
	oldest  time.Time // start of the current wait for a response; zero if there is none

	// Owned by the sender.
	beats []numberedCall
}

// numberedRPC is an RPC with its ID on the connection.
type numberedCall struct {
	id   uint64
	call *call
}

// outgoingMessage is a message being sent, possibly in several frames.
type outgoing struct {
	numberedCall

	begun bool
	bytes []byte // unsent remainder
}

// newOutboundConn starts the reader.
func newLaneConn(l *lane, raw net.Conn) *laneConn {
	c := &laneConn{lane: l, conn: raw, gone: make(chan struct{}), pending: make(map[uint64]*call)}
	l.mux.running.Go(c.receive)
	return c
}

func (c *laneConn) close() {
	c.closer.Do(func() { c.conn.Close() }) //nolint:errcheck // what was not answered is sent again
}

// send writes the link's RPCs until the connection closes, then waits for the reader.
func (c *laneConn) send(ctx context.Context) {
	defer func() {
		c.close()
		<-c.gone
	}()
	var buf []byte
	for ctx.Err() == nil {
		buf = c.collect(buf[:0])
		if len(buf) == 0 {
			select {
			case <-c.lane.wake:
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
func (c *laneConn) collect(buf []byte) []byte {
	buf = c.appendBeats(buf)
	for len(buf) < wire.MaxFrameBytes {
		q := c.take()
		if q == nil {
			break
		}
		buf = c.appendTurn(buf, q.partial)
		c.giveBack(q)
	}
	return buf
}

// appendBeats puts all heartbeats that are due into one frame.
func (c *laneConn) appendBeats(buf []byte) []byte {
	l := c.lane
	l.mu.Lock()
	beats := c.beats[:0]
	if l.due && l.conn == c {
		l.due = false
		sent := l.mux.cfg.Clock()
		l.held = slices.DeleteFunc(l.held, func(h *call) bool {
			if l.mux.cfg.Silent(h.port.group) || len(beats) == wire.MaxHeartbeats {
				return false
			}
			h.sent = sent
			beats = append(beats, numberedCall{id: c.owe(h), call: h})
			return true
		})
	}
	l.mu.Unlock()
	if len(beats) > 0 {
		start := len(buf)
		buf = binary.AppendUvarint(wire.BeginFrame(buf, wire.FrameHeartbeats), uint64(len(beats)))
		for _, b := range beats {
			buf = wire.AppendHeartbeat(buf, wire.Heartbeat{Address: b.call.address(), ID: b.id, Term: b.call.message.Term})
		}
		buf = wire.EndFrame(buf, start)
	}
	clear(beats)
	c.beats = beats
	return buf
}

// track registers an RPC as pending and returns its ID. The caller holds link.mu.
func (c *laneConn) owe(call *call) uint64 {
	c.lastID++
	c.pending[c.lastID] = call
	if c.oldest.IsZero() {
		c.oldest = time.Now()
	}
	return c.lastID
}

// nextQueue returns the next queue to send from, with partial set, or nil. It skips stalled groups,
// and large messages that would exceed wire.MaxOpenMessages.
func (c *laneConn) take() *callQueue {
	l := c.lane
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != c {
		return nil
	}
	for i := 0; i < len(l.turns); i++ {
		q := l.turns[i]
		if q.partial == nil && len(q.calls) == 0 { // its RPCs have expired
			q.inTurns = false
			l.turns = slices.Delete(l.turns, i, i+1)
			i--
			continue
		}
		if l.use == wire.LaneAppends && l.mux.cfg.Silent(q.group) {
			continue
		}
		if q.partial == nil {
			next := q.calls[0]
			large := next.message.Size() > wire.MaxFrameBytes-wire.FrameOverhead
			if large && l.open == wire.MaxOpenMessages {
				continue
			}
			if large {
				l.open++
			}
			q.calls = slices.Delete(q.calls, 0, 1)
			next.sent = l.mux.cfg.Clock()
			q.partial = &outgoing{numberedCall: numberedCall{id: c.owe(next), call: next}}
		}
		q.inTurns = false
		l.turns = slices.Delete(l.turns, i, i+1)
		return q
	}
	return nil
}

// appendFrame appends the message's next frame. Encoding is deferred until now so that queued
// messages are not held in memory twice.
func (c *laneConn) appendTurn(buf []byte, o *outgoing) []byte {
	start := len(buf)
	message := &o.call.message
	if !o.begun && message.Size() <= wire.MaxFrameBytes-wire.FrameOverhead {
		buf = wire.BeginFrame(buf, wire.FrameMessage)
		buf = binary.AppendUvarint(wire.AppendAddress(buf, o.call.address()), o.id)
		return wire.EndFrame(wire.AppendMessage(buf, message), start)
	}
	if o.begun {
		buf = wire.BeginFrame(buf, wire.FrameMore)
		buf = binary.AppendUvarint(wire.AppendAddress(buf, o.call.address()), o.id)
	} else {
		o.begun = true
		o.bytes = wire.AppendMessage(make([]byte, 0, message.Size()), message)
		buf = wire.BeginFrame(buf, wire.FrameFirst)
		buf = binary.AppendUvarint(wire.AppendAddress(buf, o.call.address()), o.id)
		buf = binary.AppendUvarint(buf, uint64(len(o.bytes)))
	}
	n := min(len(o.bytes), wire.MaxFrameBytes-wire.FrameOverhead)
	buf = append(buf, o.bytes[:n]...)
	o.bytes = o.bytes[n:]
	return wire.EndFrame(buf, start)
}

// requeue ends the queue's turn and schedules it again if it has more to send.
func (c *laneConn) giveBack(q *callQueue) {
	l := c.lane
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(q.partial.bytes) == 0 {
		if q.partial.begun {
			l.open--
		}
		q.partial = nil
	}
	if q.partial != nil || len(q.calls) > 0 {
		l.inTurns(q)
	}
}

// receive delivers responses until the connection closes.
func (c *laneConn) receive() {
	defer close(c.gone)
	r := bufio.NewReader(c.conn)
	var data []byte
	var answers []wire.NumberedAnswer
	var calls []*call
	var err error
	for {
		if data, err = wire.ReadFrame(r, data, wire.MaxFrameBytes); err != nil {
			break
		}
		if answers, err = wire.DecodeAnswers(answers[:0], data); err != nil {
			c.lane.mux.log.Warn("raft connection broken", "peer", c.lane.node, "error", err)
			break
		}
		now := time.Now()
		c.received.Store(now.UnixNano())
		calls = c.match(calls[:0], answers, now)
		for _, call := range calls {
			call.answered()
		}
		clear(calls)
	}
	c.close()
}

// match pairs responses with pending RPCs and returns the completed ones. Appends that should be
// retried stay on the link.
func (c *laneConn) match(calls []*call, answers []wire.NumberedAnswer, now time.Time) []*call {
	l := c.lane
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range answers {
		call := c.pending[a.ID]
		if call == nil {
			continue // expired
		}
		delete(c.pending, a.ID)
		call.answer = a.Answer
		if call.waits() {
			l.refused = append(l.refused, call)
		} else {
			calls = append(calls, call)
		}
	}
	c.oldest = time.Time{}
	if len(c.pending) > 0 {
		c.oldest = now
	}
	return calls
}

// removeExpired moves abandoned and timed-out pending RPCs to late.
func (c *laneConn) overdue(late []*call, now time.Time) []*call {
	for id, call := range c.pending {
		if call.isOverdue(now) {
			delete(c.pending, id)
			late = append(late, call)
		}
	}
	return late
}

// isDead reports whether the peer has sent nothing for two heartbeat timeouts while a response was
// due. A live peer responds to every heartbeat frame immediately, even if its groups are stuck.
func (c *laneConn) isDead(now time.Time) bool {
	return !c.oldest.IsZero() && now.Sub(c.oldest) > 2*c.lane.mux.cfg.Timeout
}
