package raftnet

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// SendEarly sends the entries that a leader is about to store to the followers that are up to date,
// so that all replicas sync at the same time. Raft itself sends entries only after its own sync.
// SendEarly does not block, and does nothing on a follower.
//
// Raft sees a response only after it has stored the entries and asked to send them, so its commit
// rule is unchanged. See DESIGN.md.
func (t *Transport) SendEarly(logs []*raft.Log) {
	accessors := t.accessors.Load()
	if accessors == nil || len(logs) == 0 || accessors.state() != raft.Leader || len(wire.FirstEntries(logs)) < len(logs) {
		return
	}
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return
		}
	}
	var space [4]*appendPipeline
	for _, p := range t.pipelines.appendAll(space[:0]) {
		p.sendEarly(logs, accessors.commitIndex())
	}
}

// earlyState lets a pipeline send one append before Raft asks for it.
type earlyState struct {
	mu      sync.Mutex    // guards the following fields; acquired before peerLink.mu
	term    uint64        // of the latest append; 0 before the first
	last    logPosition   // the last entry that Raft has sent
	future  *appendFuture // the append that Raft has not asked for yet, or nil
	arrived bool          // future has its response
}

// sent records an append that Raft has asked for.
func (e *earlyState) sent(args *raft.AppendEntriesRequest) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.term, e.last = args.Term, logPosition{args.PrevLogTerm, args.PrevLogEntry}
	if n := len(args.Entries); n > 0 {
		e.last = logPosition{args.Entries[n-1].Term, args.Entries[n-1].Index}
	}
}

// withhold reports whether f is an early append that Raft has not asked for yet. If so, claimEarly
// delivers its response later.
func (e *earlyState) withhold(f *appendFuture) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.future != f {
		return false
	}
	e.arrived = true
	return true
}

// sendEarly sends the entries if they are the next ones for this follower and a slot is free.
func (p *appendPipeline) sendEarly(logs []*raft.Log, commit uint64) {
	e := &p.early
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.future != nil || logs[0].Term != e.term || logs[0].Index != e.last.index+1 {
		return
	}
	select {
	case p.slots <- struct{}{}:
	default:
		return
	}
	f := newAppendFuture(&raft.AppendEntriesRequest{
		Term: e.term, PrevLogEntry: e.last.index, PrevLogTerm: e.last.term, Entries: logs, LeaderCommitIndex: commit,
	}, new(raft.AppendEntriesResponse))
	if p.send(f) == nil {
		e.future, e.arrived = f, false
	}
}

// claimEarly returns the early append with which args begins, or nil. Its response then reaches
// Raft like any other. The response to an early append that does not match is discarded.
func (p *appendPipeline) claimEarly(args *raft.AppendEntriesRequest) *appendFuture {
	if len(args.Entries) == 0 {
		return nil // Raft has not stored the entries yet
	}
	e := &p.early
	e.mu.Lock()
	f, arrived := e.future, e.arrived
	e.future = nil
	matches := f != nil && f.request.Term == args.Term && f.request.PrevLogEntry == args.PrevLogEntry &&
		len(f.request.Entries) <= len(args.Entries)
	if f != nil && !matches {
		f.discarded.Store(true)
	}
	e.mu.Unlock()
	if !matches {
		return nil
	}
	if arrived {
		p.deliver(f)
	}
	return f
}
