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
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A replica does not vote just after startup, without a configuration, or while stalled.
func TestMuxVoteRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := &muxPair{t: t, net: memnet.NewStreamNetwork()}
		var stalled atomic.Bool
		pair.a = pair.node("a", 1, nil)
		pair.b = pair.node("b", 2, func(wire.GroupID) bool { return stalled.Load() })
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Candidate, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		granted := make(chan struct{})
		defer close(granted)
		go func() {
			for {
				select {
				case rpc := <-b.consumer:
					switch rpc.Command.(type) {
					case *raft.RequestVoteRequest:
						rpc.Respond(&raft.RequestVoteResponse{Term: 6, Granted: true}, nil)
					default:
						rpc.Respond(&raft.RequestPreVoteResponse{Term: 6, Granted: true}, nil)
					}
				case <-granted:
					return
				}
			}
		}()
		ask := func(want bool, when string) {
			t.Helper()
			var vote raft.RequestVoteResponse
			err := a.RequestVote(b.me.ServerID(), "", &raft.RequestVoteRequest{Term: 6}, &vote)
			if (err == nil) != want || vote.Granted != want {
				t.Errorf("%s: RequestVote = %v, %v, want %v", when, vote.Granted, err, want)
			}
			pre, _, err := a.tryPreVote(b.me.ServerID(), &raft.RequestPreVoteRequest{Term: 6})
			if (err == nil) != want || pre.OK != want {
				t.Errorf("%s: tryPreVote = %v, %v, want %v", when, pre.OK, err, want)
			}
		}
		ask(false, "after the start")
		time.Sleep(raftlib.DefaultHeartbeatTimeout - 50*time.Millisecond)
		ask(false, "a little before the end of the first timeout")
		time.Sleep(50 * time.Millisecond)
		ask(true, "after the first timeout")
		b.empty.Store(true)
		ask(false, "without a configuration")
		b.empty.Store(false)
		stalled.Store(true)
		ask(false, "while stalled")
		stalled.Store(false)
		ask(true, "after that")
	})
}

// A transfer requires a fresh ticket for the current term and leader.
func TestMuxTicket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		a := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		to := b.me.ServerID()
		timeoutNow := func() error {
			return a.TimeoutNow(to, "", &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
		}
		kind := func(term, number uint64) error {
			_, err := a.roundTrip(to, wire.Message{Kind: wire.MessageTimeoutNow, Term: term, Ticket: number}, time.Second)
			return err
		}

		if err := timeoutNow(); !errors.Is(err, errRPCRejected) {
			t.Errorf("TimeoutNow to a replica without a leader = %v, want a rejection", err)
		}
		b.follow(a.me.ServerID())
		b.inTerm.Store(6)
		if err := timeoutNow(); !errors.Is(err, errRPCRejected) {
			t.Errorf("TimeoutNow to a replica in another term = %v, want a rejection", err)
		}
		b.inTerm.Store(5)
		if err := kind(5, 1); !errors.Is(err, errRPCRejected) {
			t.Errorf("TimeoutNow without a ticket = %v, want a rejection", err)
		}
		ticket := func() uint64 {
			t.Helper()
			reply, err := a.roundTrip(to, wire.Message{Kind: wire.MessageTicket, Term: 5}, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			return reply.Number
		}
		number := ticket()
		time.Sleep(ticketTTL)
		if err := kind(5, number); !errors.Is(err, errRPCRejected) {
			t.Errorf("TimeoutNow with an old ticket = %v, want a rejection", err)
		}
		number = ticket()
		b.inTerm.Store(6)
		if err := kind(5, number); !errors.Is(err, errRPCRejected) {
			t.Errorf("TimeoutNow after another election = %v, want a rejection", err)
		}
		b.inTerm.Store(5)
		number = ticket()
		b.follow("c/00000000000000ff/1")
		if err := kind(5, number); !errors.Is(err, errRPCRejected) {
			t.Errorf("TimeoutNow after another leader = %v, want a rejection", err)
		}
		b.follow(a.me.ServerID())
		number = ticket() // Raft's main loop is stuck, so this ticket expires before it is used
		if err := kind(5, number); !errors.Is(err, errRPCRejected) {
			t.Errorf("TimeoutNow to a replica that is stuck = %v, want a rejection", err)
		}
		b.none(t, "TimeoutNow without a good ticket")

		a.lease.record(to, 5, pair.a.cfg.Clock())
		now := pair.a.cfg.Clock()
		voters := []raft.ServerID{a.me.ServerID(), to}
		if a.lease.holds(5, voters, a.me.ServerID(), now) {
			t.Error("the lease holds after a transfer was tried")
		}
		done := make(chan error, 1)
		go func() { done <- timeoutNow() }()
		rpc := b.next(t)
		if _, ok := rpc.Command.(*raft.TimeoutNowRequest); !ok {
			t.Errorf("TimeoutNow arrived as %T", rpc.Command)
		}
		rpc.Respond(&raft.TimeoutNowResponse{}, nil)
		if err := <-done; err != nil {
			t.Errorf("TimeoutNow = %v", err)
		}
		checkTransferFlag(t, a, b)
	})
}

// checkTransferFlag checks that after a leadership transfer in term 5, replica b sets the transfer
// flag only on vote requests for term 6.
func checkTransferFlag(t *testing.T, a, b *fakeReplica) {
	t.Helper()
	time.Sleep(raftlib.DefaultHeartbeatTimeout)
	b.is.Store(int64(raft.Candidate))
	done := make(chan error, 1)
	for _, term := range []uint64{6, 7} {
		go func() {
			done <- b.RequestVote(a.me.ServerID(), "", &raft.RequestVoteRequest{Term: term, LeadershipTransfer: true}, &raft.RequestVoteResponse{})
		}()
		rpc := a.next(t)
		if got, ok := rpc.Command.(*raft.RequestVoteRequest); !ok || got.LeadershipTransfer != (term == 6) {
			t.Errorf("vote request of term %d arrived as %+v", term, rpc.Command)
		}
		rpc.Respond(&raft.RequestVoteResponse{Term: term, Granted: true}, nil)
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// A stuck replica blocks no other replica, and its inbox is limited.
func TestMuxStuckGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		stuck := newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Candidate, 5)
		newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		a := newFakeReplica(t, pair.a, wire.ShardGroup(1), 1, raft.Candidate, 5)
		b := newFakeReplica(t, pair.b, wire.ShardGroup(1), 2, raft.Follower, 5)
		time.Sleep(time.Second)
		to := replica.ID{Node: "b", Directory: b.me.Directory, Number: 2}.ServerID()
		results := make(chan error, 3*maxInboxRequests)
		for range 3 * maxInboxRequests {
			go func() {
				results <- stuck.RequestVote(to, "", &raft.RequestVoteRequest{Term: 6}, &raft.RequestVoteResponse{})
			}()
			time.Sleep(time.Millisecond)
		}
		go func() {
			rpc := b.next(t)
			rpc.Respond(&raft.RequestVoteResponse{Term: 6, Granted: true}, nil)
		}()
		start := time.Now()
		if err := a.RequestVote(to, "", &raft.RequestVoteRequest{Term: 6}, &raft.RequestVoteResponse{}); err != nil {
			t.Errorf("RequestVote while another group is stuck = %v", err)
		}
		if took := time.Since(start); took > 10*time.Millisecond {
			t.Errorf("RequestVote while another group is stuck took %v", took)
		}
		counts := map[bool]int{}
		for range 3 * maxInboxRequests {
			err := <-results
			counts[errors.Is(err, errRPCRejected)]++
			if !errors.Is(err, errRPCRejected) && !errors.Is(err, errRPCTimeout) {
				t.Errorf("RequestVote of a stuck group = %v", err)
			}
		}
		// Besides the queued requests, one is being processed by the inbox worker.
		if want := maxInboxRequests + 1; counts[false] != want {
			t.Errorf("%d requests waited, want %d", counts[false], want)
		}
	})
}

// The receiver applies its voting restrictions, and otherwise returns Raft's response.
func TestReceiverVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = time.Second
		var stalled atomic.Bool
		began := time.Now()
		cfg := &Config{
			Timeout: timeout, Clock: func() time.Duration { return time.Since(began) },
			Stalled: func(wire.GroupID) bool { return stalled.Load() },
		}
		var configuration raft.Configuration
		var state atomic.Pointer[raftAccessors]
		state.Store(&raftAccessors{term: func() uint64 { return 5 }, configuration: func() raft.Configuration { return configuration }})
		r := newReceiver(cfg, localReplica{id: "me"}, &state)
		ask := func(when string, want wire.Response) {
			t.Helper()
			reply := make(chan wire.Response, 1)
			r.inbox.put(&inboundRequest{
				message: &wire.Message{Kind: wire.MessageVote, Term: 6}, sender: []byte("b"), reply: func(a wire.Response) { reply <- a },
			})
			select {
			case rpc := <-r.Consumer():
				rpc.Respond(&raft.RequestVoteResponse{Term: 6, Granted: true}, nil)
			case got := <-reply:
				reply <- got
			}
			if got := <-reply; got != want {
				t.Errorf("%s: response %+v, want %+v", when, got, want)
			}
		}
		ask("after the start", wire.Response{Rejected: wire.RejectJustStarted})
		time.Sleep(timeout)
		ask("without a configuration", wire.Response{Rejected: wire.RejectNoConfiguration})
		configuration.Servers = []raft.Server{{ID: "me"}}
		stalled.Store(true)
		ask("with a stalled disk", wire.Response{Rejected: wire.RejectStalled})
		stalled.Store(false)
		ask("otherwise", wire.Response{OK: true, Term: 6})
		r.close()
		if rejected := r.inbox.put(&inboundRequest{}); rejected != wire.RejectNoReplica {
			t.Errorf("after the end: %v, want %v", rejected, wire.RejectNoReplica)
		}
	})
}
