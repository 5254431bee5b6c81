package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// earlyPair is a leader in term 5 whose pipeline has sent the entries up to 2.
type earlyPair struct {
	t                *testing.T
	leader, follower *fakeReplica
	pipeline         raft.AppendPipeline
}

func runEarlyPair(t *testing.T, test func(*earlyPair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		pair := newMuxPair(t)
		defer pair.close()
		p := &earlyPair{
			t:        t,
			leader:   newFakeReplica(t, pair.a, wire.ShardGroup(0), 1, raft.Leader, 5),
			follower: newFakeReplica(t, pair.b, wire.ShardGroup(0), 2, raft.Follower, 5),
		}
		var err error
		if p.pipeline, err = p.leader.AppendEntriesPipeline(p.follower.me.ServerID(), ""); err != nil {
			t.Fatal(err)
		}
		p.append(2, 2)
		p.accept(2, 2)
		p.wantResponses(2)
		test(p)
	})
}

func commands(first, last, term uint64) (logs []*raft.Log) {
	for i := first; i <= last; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: term, Type: raft.LogCommand})
	}
	return logs
}

// append sends entries as Raft does after it has stored them.
func (p *earlyPair) append(first, last uint64) {
	p.t.Helper()
	request := &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: first - 1, PrevLogTerm: 5, Entries: commands(first, last, 5)}
	if _, err := p.pipeline.AppendEntries(request, new(raft.AppendEntriesResponse)); err != nil {
		p.t.Fatal(err)
	}
}

// accept acknowledges the follower's next request, which must hold exactly the given entries.
func (p *earlyPair) accept(first, last uint64) {
	p.t.Helper()
	rpc := p.follower.next(p.t)
	got, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || got.PrevLogEntry != first-1 || got.PrevLogTerm != 5 || uint64(len(got.Entries)) != last+1-first {
		p.t.Fatalf("the follower got %+v, want entries %d to %d", rpc.Command, first, last)
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: 5, Success: true}, nil)
}

// wantResponses checks the last index of each response that Raft can see.
func (p *earlyPair) wantResponses(want ...uint64) {
	p.t.Helper()
	time.Sleep(time.Second)
	if got := len(p.pipeline.Consumer()); got != len(want) {
		p.t.Fatalf("Raft sees %d responses, want %v", got, want)
	}
	for _, index := range want {
		f := <-p.pipeline.Consumer()
		got := f.Request().PrevLogEntry + uint64(len(f.Request().Entries))
		if got != index || f.Error() != nil || !f.Response().Success {
			p.t.Errorf("response up to entry %d: %v, %+v, want success up to %d", got, f.Error(), f.Response(), index)
		}
	}
}

func TestEarlyResponseWaitsForLeaderSync(t *testing.T) {
	runEarlyPair(t, func(p *earlyPair) {
		p.leader.SendEarly(commands(3, 4, 5))
		p.accept(3, 4)
		p.wantResponses()
		p.append(3, 2) // Raft's periodic empty append
		p.accept(3, 2)
		p.wantResponses(2)
		p.append(3, 4)
		p.wantResponses(4)
		p.follower.none(p.t, "entries that were sent early")
	})
}

func TestEarlyAppendFollowedByMoreEntries(t *testing.T) {
	runEarlyPair(t, func(p *earlyPair) {
		p.leader.SendEarly(commands(3, 3, 5))
		p.leader.SendEarly(commands(4, 5, 5))
		p.append(3, 5)
		p.accept(3, 3)
		p.accept(4, 5)
		p.wantResponses(3, 5)
		p.leader.SendEarly(commands(6, 6, 5))
		p.accept(6, 6)
	})
}

func TestEarlyAppendLongerThanRaftsIsDiscarded(t *testing.T) {
	runEarlyPair(t, func(p *earlyPair) {
		p.leader.SendEarly(commands(3, 5, 5))
		p.append(3, 4)
		p.accept(3, 5)
		p.accept(3, 4)
		p.wantResponses(4)
	})
}

func TestEarlyAppendIsNotSent(t *testing.T) {
	runEarlyPair(t, func(p *earlyPair) {
		p.leader.SendEarly(commands(4, 4, 5))
		p.follower.none(p.t, "entries after a gap")
		p.leader.SendEarly(commands(3, 3, 6))
		p.follower.none(p.t, "entries of another term")
		p.leader.SendEarly([]*raft.Log{{Index: 3, Term: 5, Type: raft.LogConfiguration}})
		p.follower.none(p.t, "a configuration")
		p.leader.is.Store(int64(raft.Follower))
		p.leader.SendEarly(commands(3, 3, 5))
		p.follower.none(p.t, "entries that a follower stores")
	})
}
