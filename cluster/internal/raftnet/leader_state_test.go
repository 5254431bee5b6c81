package raftnet

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A lease holds while a quorum responds, and only within its term.
func TestLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = time.Second
		began := time.Now()
		cfg := &Config{Timeout: timeout, Clock: func() time.Duration { return time.Since(began) }}
		var state atomic.Pointer[raftAccessors]
		l := newLeaderState(cfg, "me", &state)
		if healthy, _ := l.Follower("b"); l.HoldsLease(5) || healthy || !l.lastResponse("b").IsZero() {
			t.Error("an unattached transport reports a lease or followers")
		}
		role := raft.Leader
		state.Store(&raftAccessors{
			state: func() raft.RaftState { return role },
			term:  func() uint64 { return 5 },
			configuration: func() raft.Configuration {
				return raft.Configuration{Servers: []raft.Server{{ID: "me"}, {ID: "b"}, {ID: "c"}, {ID: "d", Suffrage: raft.Nonvoter}}}
			},
		})
		check := func(when string, term uint64, want bool) {
			t.Helper()
			if got := l.HoldsLease(term); got != want {
				t.Errorf("%s: Leads(%d) = %t, want %t", when, term, got, want)
			}
		}
		responded := func(id raft.ServerID) {
			l.acknowledged(&outboundRPC{id: id, sent: cfg.Clock(), message: wire.Message{Kind: wire.MessageAppend, Term: 5, Index: 7}})
		}
		responded("d")
		check("nobody who votes has responded", 5, false)
		responded("b")
		check("a quorum has responded", 5, true)
		check("a quorum has responded", 4, false)
		if healthy, matched := l.Follower("b"); !healthy || matched != 7 || l.lastResponse("b") != time.Now() {
			t.Errorf("Follower = %t, %d, want a healthy one that has 7 entries", healthy, matched)
		}
		role = raft.Follower
		check("a follower", 5, false)
		role = raft.Leader
		time.Sleep(timeout)
		check("a timeout later", 5, false)
		responded("b")
		l.EndLease(5)
		check("the lease was ended", 5, false)
	})
}

// Responses from older terms are ignored, and a heartbeat does not advance the match index.
func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p progressTracker
		start := time.Now()
		p.record("a", 3, 10)
		p.record("a", 3, 0)
		if matched, lastContact := p.get("a", 3); matched != 10 || !lastContact.Equal(start) {
			t.Errorf("get = %d, %v, want 10 now", matched, lastContact)
		}
		time.Sleep(time.Second)
		p.record("a", 2, 90)
		if matched, lastContact := p.get("a", 3); matched != 10 || !lastContact.Equal(start) {
			t.Errorf("get after a response of an older term = %d, %v, want 10 at the start", matched, lastContact)
		}
		p.record("a", 4, 5)
		if matched, _ := p.get("a", 4); matched != 5 {
			t.Errorf("get in a new term = %d, want 5", matched)
		}
		if matched, lastContact := p.get("a", 3); matched != 0 || !lastContact.IsZero() {
			t.Errorf("get of an earlier term = %d, %v, want nothing", matched, lastContact)
		}
	})
}
