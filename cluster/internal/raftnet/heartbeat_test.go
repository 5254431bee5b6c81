package raftnet

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A heartbeat bypasses Raft's main loop only while that loop cannot change the replica's term or
// leader.
func TestHeartbeatFastPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		heartbeat := func() error {
			return a.AppendEntries(b.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5}, &raft.AppendEntriesResponse{})
		}
		// beat reports whether a heartbeat took the fast path.
		beat := func() bool {
			t.Helper()
			before := b.heartbeats.Load()
			done := make(chan error, 1)
			go func() { done <- heartbeat() }()
			select {
			case rpc := <-b.consumer:
				rpc.Respond(&raft.AppendEntriesResponse{Term: 5, Success: true}, nil)
			case <-time.NewTimer(time.Second).C:
			}
			if err := <-done; err != nil {
				t.Errorf("heartbeat = %v", err)
			}
			return b.heartbeats.Load() > before
		}
		for _, tt := range []struct {
			name   string
			change func()
			want   bool
		}{
			{"no leader yet", func() {}, false},
			{"recent leader contact", func() { b.follow(a.me.ServerID()); b.recordContact() }, true},
			{"silence for half of the timeout", func() { time.Sleep(raftlib.DefaultHeartbeatTimeout / 2) }, false},
			{"renewed leader contact", b.recordContact, true},
			{"a candidate", func() { b.recordContact(); b.is.Store(int64(raft.Candidate)) }, false},
			{"another leader", func() { b.is.Store(int64(raft.Follower)); b.recordContact(); b.follow("c/00000000000000ff/1") }, false},
			{"another term", func() { b.follow(a.me.ServerID()); b.recordContact(); b.inTerm.Store(4) }, false},
		} {
			tt.change()
			if got := beat(); got != tt.want {
				t.Errorf("%s: fast path = %v, want %v", tt.name, got, tt.want)
			}
		}

		b.inTerm.Store(5)
		b.recordContact()
		b.onHeartbeat = func() { time.Sleep(raftlib.DefaultHeartbeatTimeout / 2) }
		if err := heartbeat(); !errors.Is(err, errRPCRejected) {
			t.Errorf("heartbeat whose processing was held up = %v, want a rejection", err)
		}
		for repeated := true; repeated; { // answer the heartbeats that were sent in the meantime
			select {
			case rpc := <-b.consumer:
				rpc.Respond(&raft.AppendEntriesResponse{Term: 5, Success: true}, nil)
			case <-time.After(time.Second):
				repeated = false
			}
		}
		b.onHeartbeat = nil
		b.recordContact()

		// Keep the follower busy with an append from the same leader for many heartbeat timeouts.
		done := make(chan error, 1)
		go func() {
			done <- a.AppendEntries(b.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1, PrevLogTerm: 1},
				&raft.AppendEntriesResponse{})
		}()
		rpc := b.next(t)
		for range 5 {
			time.Sleep(time.Second / 2)
			if !beat() {
				t.Error("a heartbeat was queued behind a slow append")
			}
		}
		b.onHeartbeat = func() { rpc.Respond(&raft.AppendEntriesResponse{Term: 5, Success: true}, nil) }
		if err := heartbeat(); !errors.Is(err, errRPCRejected) {
			t.Errorf("heartbeat during which the append ended = %v, want a rejection", err)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		b.onHeartbeat = nil
		if beat() {
			t.Error("a heartbeat took the fast path after a slow append had ended")
		}
	})
}

// The heartbeats of all groups go in one write.
func TestMuxHeartbeatsOneFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 64
		pair := newMuxPair(t)
		defer pair.close()
		var writes atomic.Int64
		pair.net.SetDelay(func(from, _ string) time.Duration {
			if from == "a" {
				writes.Add(1)
			}
			return 0
		})
		done := make(chan error, groups)
		for g := range groups {
			a := newFakeReplica(t, pair.a, wire.GroupID(g), 1, raft.Leader, 5)
			b := newFakeReplica(t, pair.b, wire.GroupID(g), 2, raft.Follower, 5)
			b.follow(a.me.ServerID())
			b.recordContact()
			go func() {
				done <- a.AppendEntries(b.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5}, &raft.AppendEntriesResponse{})
			}()
		}
		start := time.Now()
		for range groups {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		if held := time.Since(start); held > raftlib.DefaultHeartbeatTimeout/10 {
			t.Errorf("heartbeats took %v, want at most a tenth of the timeout", held)
		}
		if n := writes.Load(); n != 2 {
			t.Errorf("%d heartbeats went in %d writes, want 2: hello and heartbeats", groups, n)
		}
	})
}

// A stalled group sends no heartbeats or appends. Other groups are unaffected.
func TestStalledGroupSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := &muxPair{t: t, net: memnet.NewStreamNetwork()}
		var stalled atomic.Bool
		stalled.Store(true)
		pair.a = pair.node("a", 1, func(group wire.GroupID) bool { return stalled.Load() && group == wire.ShardGroup(0) })
		pair.b = pair.node("b", 2, nil)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		other := newFakeReplica(t, pair.a, wire.ShardGroup(1), 1, raft.Leader, 5)
		theirs := newFakeReplica(t, pair.b, wire.ShardGroup(1), 2, raft.Follower, 5)
		beat, appended := make(chan error, 1), make(chan error, 1)
		go func() {
			beat <- a.AppendEntries(b.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5}, &raft.AppendEntriesResponse{})
		}()
		go func() {
			appended <- a.AppendEntries(b.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1}, &raft.AppendEntriesResponse{})
		}()
		go func() {
			rpc := theirs.next(t)
			rpc.Respond(&raft.AppendEntriesResponse{Term: 5, Success: true}, nil)
		}()
		if err := other.AppendEntries(theirs.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1},
			&raft.AppendEntriesResponse{}); err != nil {
			t.Errorf("append of another group = %v", err)
		}
		b.none(t, "silence")
		if err := <-beat; !errors.Is(err, errRPCTimeout) {
			t.Errorf("heartbeat of a stalled group = %v, want errRPCTimeout", err)
		}
		stalled.Store(false)
		rpc := b.next(t)
		rpc.Respond(&raft.AppendEntriesResponse{Term: 5, Success: true}, nil)
		if err := <-appended; err != nil {
			t.Errorf("append after the silence = %v", err)
		}
	})
}

// A response with a newer term does not count as follower contact.
func TestMuxHeartbeatNewerTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 6)
		done := make(chan error, 1)
		go func() {
			done <- a.AppendEntries(b.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5}, &raft.AppendEntriesResponse{})
		}()
		rpc := b.next(t)
		rpc.Respond(&raft.AppendEntriesResponse{Term: 6}, nil)
		if err := <-done; !errors.Is(err, errDeposed) {
			t.Errorf("AppendEntries = %v, want errDeposed", err)
		}
	})
}
