package raftnet

import (
	"strings"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/termhistory"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A replica compares term histories before it votes for a candidate or starts to follow a leader.
// Requests of the leader that it already follows are not checked, so replication pays nothing.

// CheckHistory makes the transport exchange the replica's term history with its peers. It must be
// called before Raft starts.
func (t *Transport) CheckHistory(log *termhistory.Log) {
	if !t.mux.cfg.Faults.Has(fault.IgnoreHistory) {
		t.history = log
	}
}

// withHistory adds the term history to a message.
func (t *Transport) withHistory(m wire.Message) wire.Message {
	m.History = t.encodeHistory(m.Term)
	return m
}

// encodeHistory returns the term history for a message of the given term, or nil if the replica
// has none or is still starting.
func (t *Transport) encodeHistory(term uint64) []byte {
	if t.history == nil || t.accessors.Load() == nil {
		return nil
	}
	h := t.history.History()
	h.Confirmed = h.TermAt(h.Committed) == term && t.hasQuorum(term)
	return h.Encode()
}

// hasQuorum reports whether a quorum has acknowledged this replica as the leader of the given term
// within the duration of a lease.
func (t *Transport) hasQuorum(term uint64) bool {
	var voters []raft.ServerID
	for _, server := range t.accessors.Load().configuration().Servers {
		if server.Suffrage == raft.Voter {
			voters = append(voters, server.ID)
		}
	}
	return t.lease.acknowledged(term, voters, t.id, t.mux.cfg.Clock())
}

// addRequestedHistory adds the term history to an RPC that was rejected for lack of one. It reports
// whether the RPC should be sent again.
func (c *outboundRPC) addRequestedHistory() bool {
	if c.response.Rejected != wire.RejectNeedHistory || c.message.History != nil {
		return false
	}
	c.message.History = c.transport.encodeHistory(c.message.Term)
	return c.message.History != nil
}

// admitLeader checks a request from a leader that the replica does not follow yet.
func (r *rpcReceiver) admitLeader(in *inboundRequest) wire.RejectReason {
	switch {
	case r.history == nil:
		return wire.NotRejected
	case in.message.History == nil:
		return wire.RejectNeedHistory
	}
	node, _, _ := strings.Cut(string(in.sender), "/")
	leader, err := termhistory.Decode(in.message.History)
	if err != nil || !r.history.AdmitLeader(node, in.message.Term, leader) {
		return wire.RejectDiverged
	}
	return wire.NotRejected
}

// admitCandidate checks a vote or pre-vote request. A candidate that sends no history may still
// win, but the replica checks it before following it.
func (r *rpcReceiver) admitCandidate(in *inboundRequest) bool {
	if r.history == nil || in.message.History == nil {
		return true
	}
	candidate, err := termhistory.Decode(in.message.History)
	return err == nil && r.history.AdmitCandidate(in.message.LogTerm, candidate)
}

// deliverSnapshot is deliver for a snapshot, which replaces the history together with the log.
func (r *rpcReceiver) deliverSnapshot(in *inboundRequest, allowFastPath bool) (reply wire.Response) {
	sender, _ := termhistory.Decode(in.message.History) // without one, the snapshot leaves a gap
	err := r.history.InstallSnapshot(sender, in.message.Index, func() bool {
		reply = r.deliver(in, nil, allowFastPath)
		return reply.OK
	})
	if err != nil {
		r.cfg.Log.Warn("failed to store the term history of a snapshot", "error", err)
	}
	return reply
}
