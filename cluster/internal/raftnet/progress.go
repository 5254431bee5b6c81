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
type progressTracker struct {
	mu        sync.Mutex // guards the following field
	followers map[raft.ServerID]followerProgress
}

type followerProgress struct {
	term    uint64 // term of the last response
	matched uint64 // match index
	heard   time.Time
}

// record notes a successful append. matched is 0 for a heartbeat.
func (p *progressTracker) record(id raft.ServerID, term, matched uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.followers == nil {
		p.followers = make(map[raft.ServerID]followerProgress)
	}
	now := p.followers[id]
	if term < now.term {
		return
	}
	if term > now.term {
		now = followerProgress{term: term}
		if len(p.followers) >= maxKnownReplicas {
			clear(p.followers) // drop removed replicas; current ones reappear with their next response
		}
	}
	now.matched = max(now.matched, matched)
	now.heard = time.Now()
	p.followers[id] = now
}

// get returns a follower's match index and the time of its last response in term.
func (p *progressTracker) get(id raft.ServerID, term uint64) (matched uint64, heard time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.followers[id]; now.term == term {
		return now.matched, now.heard
	}
	return 0, time.Time{}
}
