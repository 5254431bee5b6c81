package raftnet

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Every kind of request and response arrives intact, with the sender's identity.
func TestMuxRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(7), 11, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(7), 12, raft.Follower, 5)
		time.Sleep(time.Second) // a replica rejects vote requests just after it starts
		from, to := a.me.ServerID(), b.me.ServerID()
		header := raft.RPCHeader{ProtocolVersion: 3, ID: []byte(from), Addr: []byte(from)}
		entries := []*raft.Log{
			{Index: 8, Term: 4, Type: raft.LogCommand, Data: []byte("x"), AppendedAt: time.Unix(9, 9)},
			{Index: 9, Term: 5, Type: raft.LogConfiguration, Data: bytes.Repeat([]byte("y"), 1<<20), Extensions: []byte("e")},
		}

		done := make(chan error, 1)
		var appended raft.AppendEntriesResponse
		go func() {
			done <- a.AppendEntries(to, "",
				&raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 7, PrevLogTerm: 4, Entries: entries, LeaderCommitIndex: 6}, &appended)
		}()
		rpc := b.next(t)
		want := &raft.AppendEntriesRequest{RPCHeader: header, Term: 5, PrevLogEntry: 7, PrevLogTerm: 4, Entries: entries, LeaderCommitIndex: 6}
		if !sameAppend(rpc.Command, want) {
			t.Errorf("append arrived as %+v, want %+v", rpc.Command, want)
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: 5, LastLog: 9, Success: true, NoRetryBackoff: true}, nil)
		if err := <-done; err != nil || appended.Term != 5 || appended.LastLog != 9 || !appended.Success || !appended.NoRetryBackoff {
			t.Errorf("AppendEntries = %+v, %v", appended, err)
		}

		a.is.Store(int64(raft.Candidate))
		var vote raft.RequestVoteResponse
		go func() {
			done <- a.RequestVote(to, "", &raft.RequestVoteRequest{Term: 6, LastLogIndex: 9, LastLogTerm: 5, LeadershipTransfer: true}, &vote)
		}()
		rpc = b.next(t)
		if got, ok := rpc.Command.(*raft.RequestVoteRequest); !ok || got.Term != 6 || got.LastLogIndex != 9 || got.LastLogTerm != 5 ||
			string(got.ID) != string(from) || string(got.Addr) != string(from) {
			t.Errorf("vote request arrived as %+v", rpc.Command)
		} else if got.LeadershipTransfer {
			t.Error("the transfer flag was sent without a ticket")
		}
		rpc.Respond(&raft.RequestVoteResponse{Term: 6, Granted: true}, nil)
		if err := <-done; err != nil || vote.Term != 6 || !vote.Granted {
			t.Errorf("RequestVote = %+v, %v", vote, err)
		}

		go func() {
			_, _, err := a.tryPreVote(to, &raft.RequestPreVoteRequest{Term: 6, LastLogIndex: 9, LastLogTerm: 5})
			done <- err
		}()
		rpc = b.next(t)
		if got, ok := rpc.Command.(*raft.RequestPreVoteRequest); !ok || got.Term != 6 || got.LastLogIndex != 9 ||
			got.LastLogTerm != 5 || string(got.ID) != string(from) {
			t.Errorf("pre-vote request arrived as %+v", rpc.Command)
		}
		rpc.Respond(nil, errors.New("unexpected command"))
		if err := <-done; !errors.Is(err, errRPCRejected) || bytes.Contains([]byte(err.Error()), []byte("unexpected command")) {
			t.Errorf("tryPreVote = %v, want a rejection that Raft does not take for a vote", err)
		}
	})
}

func sameAppend(command any, want *raft.AppendEntriesRequest) bool {
	got, ok := command.(*raft.AppendEntriesRequest)
	if !ok || len(got.Entries) != len(want.Entries) {
		return false
	}
	for i, w := range want.Entries {
		g := got.Entries[i]
		if g.Index != w.Index || g.Term != w.Term || g.Type != w.Type || !bytes.Equal(g.Data, w.Data) ||
			!bytes.Equal(g.Extensions, w.Extensions) || !g.AppendedAt.Equal(w.AppendedAt) {
			return false
		}
	}
	return got.Term == want.Term && got.PrevLogEntry == want.PrevLogEntry && got.PrevLogTerm == want.PrevLogTerm &&
		got.LeaderCommitIndex == want.LeaderCommitIndex && bytes.Equal(got.ID, want.ID) && bytes.Equal(got.Addr, want.Addr)
}

// A request for another replica number or data directory is rejected.
func TestMuxWrongReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Candidate, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		time.Sleep(time.Second)
		for _, wrong := range []replica.ID{
			{Node: "b", Directory: b.me.Directory, Number: 3},
			{Node: "b", Directory: replica.DirectoryID{9}, Number: 2},
		} {
			err := a.RequestPreVote(wrong.ServerID(), "", &raft.RequestPreVoteRequest{Term: 6}, &raft.RequestPreVoteResponse{})
			if !errors.Is(err, errRPCRejected) {
				t.Errorf("RequestPreVote of %s = %v, want a rejection", wrong.ServerID(), err)
			}
			a.is.Store(int64(raft.Leader))
			err = a.AppendEntries(wrong.ServerID(), "", &raft.AppendEntriesRequest{Term: 5}, &raft.AppendEntriesResponse{})
			if !errors.Is(err, errRPCRejected) {
				t.Errorf("heartbeat to %s = %v, want a rejection", wrong.ServerID(), err)
			}
			a.is.Store(int64(raft.Candidate))
		}
		b.none(t, "requests for others")
		if n := b.heartbeats.Load(); n > 0 {
			t.Errorf("%d heartbeats for others took the fast path", n)
		}
		unknown := replica.ID{Node: "c", Number: 1}
		if err := a.RequestVote(unknown.ServerID(), "", &raft.RequestVoteRequest{Term: 6},
			&raft.RequestVoteResponse{}); !errors.Is(err, errRPCTimeout) {
			t.Errorf("RequestVote of a node that is not there = %v, want errRPCTimeout", err)
		}
		if err := a.RequestVote("nonsense", "", &raft.RequestVoteRequest{Term: 6}, &raft.RequestVoteResponse{}); err == nil {
			t.Error("RequestVote with an invalid ID = nil")
		}
		if _, err := pair.b.Open(wire.ShardGroup(0), 7); err == nil {
			t.Error("open of a second replica of a group = nil")
		}
	})
}

// A connection that reaches the wrong node gets no response.
func TestMuxWrongNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		pair.net.Handle("c", pair.b.Serve) // c resolves to b
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Candidate, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		time.Sleep(time.Second)
		other := replica.ID{Node: "c", Directory: b.me.Directory, Number: 2}
		if err := a.RequestVote(other.ServerID(), "", &raft.RequestVoteRequest{Term: 6},
			&raft.RequestVoteResponse{}); !errors.Is(err, errRPCTimeout) {
			t.Errorf("RequestVote = %v, want errRPCTimeout", err)
		}
		b.none(t, "a request for another node")
	})
}

func TestMuxQueueLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		pair.net.Isolate("b", true)
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Candidate, 5)
		to := replica.ID{Node: "b", Directory: replica.DirectoryID{2}, Number: 2}.ServerID()
		results := make(chan error, maxQueuedRPCs+1)
		for range maxQueuedRPCs + 1 {
			go func() {
				results <- a.RequestVote(to, "", &raft.RequestVoteRequest{Term: 6}, &raft.RequestVoteResponse{})
			}()
		}
		full := 0
		for range maxQueuedRPCs + 1 {
			if errors.Is(<-results, errQueueFull) {
				full++
			}
		}
		if full != 1 {
			t.Errorf("%d of %d calls found the queue full, want 1", full, maxQueuedRPCs+1)
		}
		big := &raft.AppendEntriesRequest{Term: 5, Entries: []*raft.Log{{Index: 1, Data: make([]byte, wire.MaxMessageBytes)}}}
		if err := a.AppendEntries(to, "", big, &raft.AppendEntriesResponse{}); !errors.Is(err, errRPCTooLarge) {
			t.Errorf("append of more than a message may have = %v, want errRPCTooLarge", err)
		}
	})
}

// Close fails all outstanding RPCs.
func TestMuxClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		results := make(chan error, 4)
		appended := func(to raft.ServerID) {
			results <- a.AppendEntries(to, "", &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1}, &raft.AppendEntriesResponse{})
		}
		go appended(b.me.ServerID())
		go appended("c/0000000000000003/3")
		go func() {
			results <- a.AppendEntries("c/0000000000000003/3", "", &raft.AppendEntriesRequest{Term: 5}, &raft.AppendEntriesResponse{})
		}()
		go func() {
			results <- a.InstallSnapshot(b.me.ServerID(), "", &raft.InstallSnapshotRequest{SnapshotVersion: 1, Term: 5, Size: 3},
				&raft.InstallSnapshotResponse{}, bytes.NewReader([]byte("abc")))
		}()
		time.Sleep(time.Millisecond)
		pair.close()
		for range 4 {
			if err := <-results; err == nil {
				t.Error("a call that was in flight at Close = nil")
			}
		}
		if err := a.AppendEntries(b.me.ServerID(), "", &raft.AppendEntriesRequest{Term: 5},
			&raft.AppendEntriesResponse{}); !errors.Is(err, errMuxClosed) {
			t.Errorf("AppendEntries after Close = %v, want errMuxClosed", err)
		}
		if _, err := pair.a.Open(wire.ShardGroup(3), 1); !errors.Is(err, errMuxClosed) {
			t.Errorf("open after Close = %v, want errMuxClosed", err)
		}
	})
}
