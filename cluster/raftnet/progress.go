package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// healthyTimeouts is how many heartbeat timeouts a follower counts as healthy after its last
// response.
const healthyTimeouts = 2

// progressTracker tracks the followers' match indexes, which hashicorp/raft does not expose.
type progress struct {
	mu sync.Mutex // guards the following field
	of map[raft.ServerID]progressOf
}

type progressOf struct {
	term    uint64 // term of the last response
	matched uint64 // match index
	heard   time.Time
}

// record notes a successful append. matched is 0 for a heartbeat.
func (p *progress) record(id raft.ServerID, term, matched uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of == nil {
		p.of = make(map[raft.ServerID]progressOf)
	}
	now := p.of[id]
	if term < now.term {
		return
	}
	if term > now.term {
		now = progressOf{term: term}
		if len(p.of) >= maxKnownReplicas {
			clear(p.of) // drop removed replicas; current ones reappear with their next response
		}
	}
	now.matched = max(now.matched, matched)
	now.heard = time.Now()
	p.of[id] = now
}

// get returns a follower's match index and the time of its last response in term.
func (p *progress) get(id raft.ServerID, term uint64) (matched uint64, heard time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.of[id]; now.term == term {
		return now.matched, now.heard
	}
	return 0, time.Time{}
}
