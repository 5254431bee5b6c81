package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// tieBreakGroup returns a group in which the order of precedence is "a", "me", "b".
func tieBreakGroup() wire.GroupID {
	g := wire.GroupID(0)
	for !precedes(g, "me", "b") || precedes(g, "me", "a") {
		g++
	}
	return g
}

// A replica reserves its vote for one candidate at a time and does not campaign meanwhile.
func TestVoteReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newVoteReservation(tieBreakGroup(), "me", raftlib.DefaultHeartbeatTimeout)
		mine := logPosition{term: 2, index: 7}
		check := func(when string, candidate raft.ServerID, log logPosition, want bool) {
			t.Helper()
			if got := p.mayGrant(candidate, log); got != want {
				t.Errorf("%s: open(%s, %v) = %v, want %v", when, candidate, log, got, want)
			}
		}
		free := func(when string, want bool) {
			t.Helper()
			if got, _ := p.mayCampaign(); got != want {
				t.Errorf("%s: free = %v, want %v", when, got, want)
			}
		}
		free("at the start", true)
		check("without a reservation, while it does not campaign", "b", mine, true)
		p.reserve("a")
		free("after a reservation", false)
		check("again", "a", mine, true)
		check("after a reservation to another", "b", mine, false)
		time.Sleep(p.ttl / 2)
		p.reserve("a")
		time.Sleep(p.ttl / 2)
		free("after the reservation, which was not made longer", true)
		check("after the reservation to another", "b", mine, true)

		end := p.begin(mine)
		check("while it goes first", "b", mine, false)
		check("while it goes first, and the other's log is as long and newer", "b", logPosition{term: 3, index: 7}, true)
		check("while it goes first, and the other's log is shorter and newer", "b", logPosition{term: 3, index: 6}, true)
		check("while the other goes first", "a", mine, true)
		time.Sleep(p.ttl)
		check("after others have waited in vain", "b", mine, true)
		end()

		p.reserve("b")
		p.voted("me")
		free("after it has voted for itself", true)
		check("after it has voted for itself", "b", mine, false)
	})
}

// A pre-vote request from a rival makes a candidate retry its own requests at once. These retries
// are rate-limited.
func TestPreVoteRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newVoteReservation(tieBreakGroup(), "me", raftlib.DefaultHeartbeatTimeout)
		woken := func() bool {
			_, again := p.mayCampaign()
			p.mayGrant("b", logPosition{})
			select {
			case <-again:
				return true
			default:
				return false
			}
		}
		if woken() {
			t.Error("a retry was signaled without an outstanding request")
		}
		defer p.begin(logPosition{})()
		for _, want := range []bool{true, false, false} {
			if got := woken(); got != want {
				t.Errorf("retry notifications = %v, want %v", got, want)
			}
		}
		time.Sleep(raftlib.DefaultHeartbeatTimeout / 10)
		if !woken() {
			t.Error("no retry was signaled after a tenth of the timeout")
		}
	})
}

// After a pre-vote or vote, other candidates' pre-votes are denied for half a heartbeat timeout.
func TestReservationDeniesOtherCandidates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		third := pair.node("c", 3, nil)
		defer third.Close()
		voter := newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5)
		candidates := []*fakeReplica{
			newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Candidate, 5), newFakeReplica(t, third, wire.ShardGroup(0), 3, raft.Candidate, 5),
		}
		preVote := func(c *fakeReplica) (granted bool) {
			responded := make(chan raft.RequestPreVoteResponse, 1)
			go func() {
				var reply raft.RequestPreVoteResponse
				_ = c.RequestPreVote(voter.id, "", &raft.RequestPreVoteRequest{Term: 6}, &reply)
				responded <- reply
			}()
			rpc := voter.next(t)
			rpc.Respond(&raft.RequestPreVoteResponse{Term: 5, Granted: true}, nil)
			return (<-responded).Granted
		}
		kept := func(what string, c *fakeReplica) {
			t.Helper()
			began := time.Now()
			if !preVote(c) {
				t.Errorf("%s: the pre-vote was never granted", what)
			}
			const least, most = raftlib.DefaultHeartbeatTimeout / 2, raftlib.DefaultHeartbeatTimeout/2 + raftlib.DefaultHeartbeatTimeout/10
			if took := time.Since(began); took < least-10*time.Millisecond || took > most {
				t.Errorf("%s: another's pre-vote was granted after %v, want %v to %v", what, took, least, most)
			}
		}
		if !preVote(candidates[0]) {
			t.Error("the first pre-vote was not granted")
		}
		kept("promised", candidates[1])
		time.Sleep(raftlib.DefaultHeartbeatTimeout)
		go func() {
			rpc := voter.next(t)
			rpc.Respond(&raft.RequestVoteResponse{Term: 6, Granted: true}, nil)
		}()
		if err := candidates[0].RequestVote(voter.id, "", &raft.RequestVoteRequest{Term: 6}, &raft.RequestVoteResponse{}); err != nil {
			t.Error(err)
		}
		kept("voted", candidates[1])
	})
}

// Precedence is a strict order that varies by group.
func TestPrecedes(t *testing.T) {
	ids := []raft.ServerID{"a/0000000000000001/1", "b/0000000000000002/2", "c/0000000000000003/3"}
	const groups = 64
	for i, a := range ids {
		for _, b := range ids[i+1:] {
			first := 0
			for g := range wire.GroupID(groups) {
				if precedes(g, a, b) == precedes(g, b, a) {
					t.Errorf("group %d: neither or both of %s and %s go first", g, a, b)
				}
				if precedes(g, a, b) {
					first++
				}
			}
			if first < groups/4 || first > groups*3/4 {
				t.Errorf("%s precedes %s in %d of %d groups, want about half", a, b, first, groups)
			}
		}
	}
}
