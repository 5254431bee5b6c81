package raftnet

import (
	"errors"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A link holds each of Raft's heartbeat calls and sends a heartbeat for it at regular intervals,
// whether or not the previous one was answered. Heartbeats then depend only on the mux's timer, and
// Raft's heartbeat goroutines stay asleep. See DESIGN.md.
const (
	// heartbeatsPerTimeout is the number of heartbeats per heartbeat timeout.
	heartbeatsPerTimeout = 5
	// heldTimeouts is how many heartbeat timeouts a call is held at most. Raft can stop sending
	// heartbeats to a removed follower only after the call has returned.
	heldTimeouts = 10
)

// heldHeartbeat is a heartbeat call of Raft that has not returned. It is guarded by peerLink.mu.
type heldHeartbeat struct {
	call  *outboundRPC // never sent itself; its deadline moves with every contact
	since time.Time
	sent  time.Time // of the latest heartbeat; zero before the first
}

// heartbeatsDueLocked reports whether a held call needs a heartbeat. All of them are then sent.
func (l *peerLink) heartbeatsDueLocked(now time.Time) bool {
	// A heartbeat leaves shortly after its tick, so allow half a tick of slack.
	interval := l.mux.cfg.Timeout/heartbeatsPerTimeout - l.mux.cfg.Timeout/ticksPerTimeout/2
	return slices.ContainsFunc(l.held, func(h *heldHeartbeat) bool {
		return now.Sub(h.sent) >= interval && !l.mux.cfg.Stalled(h.call.transport.group)
	})
}

// nextHeartbeatLocked returns a heartbeat for a held call. It has its own send time, so that a
// response extends the lease only from the time of the heartbeat that it answers.
func (l *peerLink) nextHeartbeatLocked(h *heldHeartbeat, now time.Time, sent time.Duration) *outboundRPC {
	h.sent = now
	beat := *h.call
	beat.sent = sent
	beat.deadline = now.Add(l.mux.cfg.Timeout + l.graceLocked(now))
	beat.finish = func(beat *outboundRPC) { l.heartbeatFinished(h, beat) }
	return &beat
}

// heartbeatFinished passes a follower's response to Raft. A heartbeat without a response is
// ignored, because the held call has a deadline of its own.
func (l *peerLink) heartbeatFinished(h *heldHeartbeat, beat *outboundRPC) {
	switch {
	case beat.err == nil && beat.response.OK && beat.response.Term == beat.message.Term:
		l.reportContact(h)
	case beat.err == nil || errors.Is(beat.err, errRPCRejected):
		l.release(h, beat.response, beat.err)
	}
}

// reportContact tells Raft that a follower is reachable, which keeps the leader from stepping down.
// It has no effect on the lease. The call stays held if the follower's pipeline can take the report.
func (l *peerLink) reportContact(h *heldHeartbeat) {
	now, timeout, term := time.Now(), l.mux.cfg.Timeout, h.call.message.Term
	if !h.call.transport.pipelines.reportContact(h.call.id, term) || now.Sub(h.since) >= heldTimeouts*timeout {
		l.release(h, wire.Response{OK: true, Term: term}, nil)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	h.call.deadline = now.Add(timeout)
}

// release makes a held call return, unless it has returned already.
func (l *peerLink) release(h *heldHeartbeat, response wire.Response, err error) {
	l.mu.Lock()
	i := slices.Index(l.held, h)
	if i >= 0 {
		l.held = slices.Delete(l.held, i, i+1)
		h.call.response, h.call.err = response, err
	}
	l.mu.Unlock()
	if i >= 0 {
		h.call.finish(h.call)
	}
}

// graceLocked returns how much longer than usual a response may take because this node or the peer
// is overloaded.
func (l *peerLink) graceLocked(now time.Time) time.Duration {
	grace := l.mux.cfg.Load.Grace()
	if l.conn != nil && now.Sub(l.conn.noticed) < l.mux.cfg.Timeout {
		grace += l.conn.peerGrace
	}
	return min(grace, overload.MaxGrace)
}

// excuseSilence reports contact with the followers whose silence overload can explain. Their
// responses may be waiting in a socket buffer, and a new leader would be no better off.
func (l *peerLink) excuseSilence(now time.Time) {
	timeout := l.mux.cfg.Timeout
	l.mu.Lock()
	grace := l.graceLocked(now)
	var held []*heldHeartbeat
	if grace > timeout/2 {
		held = slices.Clone(l.held)
	}
	l.mu.Unlock()
	for _, h := range held {
		t := h.call.transport
		if silence := now.Sub(t.lastResponse(h.call.id)); silence > timeout/2 && silence < grace && !t.stalled() {
			l.reportContact(h)
		}
	}
}

// announceOverload tells the leaders of this node's replicas that responses will be late. It runs
// on the mux's timer, because the goroutines that read the connections are the ones that are late.
func (m *Mux) announceOverload() {
	grace := m.cfg.Load.Grace()
	if grace <= m.cfg.Timeout/2 {
		return
	}
	for _, a := range m.accepted.controlConns() {
		a.reply([]wire.NumberedResponse{wire.OverloadNotice(grace)})
	}
}
