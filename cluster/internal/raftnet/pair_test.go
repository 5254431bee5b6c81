package raftnet

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Raft detects optional interfaces at run time, so a missing method would go unnoticed.
var (
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// muxPair is two nodes with fake replicas.
type muxPair struct {
	t    *testing.T
	net  *memnet.StreamNetwork
	a, b *Mux
}

func newMuxPair(t *testing.T) *muxPair {
	t.Helper()
	p := &muxPair{t: t, net: memnet.NewStreamNetwork()}
	p.a, p.b = p.node("a", 1, nil), p.node("b", 2, nil)
	return p
}

// node creates a Mux. Its clock is an hour ahead, to expose comparisons between different clocks.
func (p *muxPair) node(name string, directory byte, silent func(wire.GroupID) bool) *Mux {
	start := time.Now().Add(-time.Hour * time.Duration(directory))
	m := New(Config{
		Node: name, Directory: replica.DirectoryID{directory}, Timeout: raftlib.DefaultHeartbeatTimeout, Dial: p.net.DialFrom(name),
		Clock: func() time.Duration { return time.Since(start) }, Stalled: silent, Log: slog.New(slog.DiscardHandler),
	})
	p.net.Change(func() { p.net.Accept[name] = m.Serve })
	return m
}

func (p *muxPair) close() {
	if err := errors.Join(p.a.Close(), p.b.Close()); err != nil {
		p.t.Error(err)
	}
}

// fakeReplica is a transport whose Raft state the test sets.
type fakeReplica struct {
	*Transport
	is          atomic.Int64 // raft.RaftState
	inTerm      atomic.Uint64
	led         atomic.Pointer[raft.ServerID]
	contact     atomic.Pointer[time.Time]
	empty       atomic.Bool
	heartbeats  atomic.Int64 // received on the fast path
	onHeartbeat func()
}

func newFakeReplica(t *testing.T, m *Mux, group wire.GroupID, number uint64, state raft.RaftState, term uint64) *fakeReplica {
	t.Helper()
	target, err := m.Open(group, number)
	if err != nil {
		t.Fatal(err)
	}
	p := &fakeReplica{Transport: target}
	p.is.Store(int64(state))
	p.inTerm.Store(term)
	p.follow("")
	p.contact.Store(new(time.Time))
	target.hooks.Store(&raftAccessors{
		state:       func() raft.RaftState { return raft.RaftState(p.is.Load()) },
		term:        p.inTerm.Load,
		leader:      func() raft.ServerID { return *p.led.Load() },
		lastContact: func() time.Time { return *p.contact.Load() },
		configuration: func() raft.Configuration {
			if p.empty.Load() {
				return raft.Configuration{}
			}
			return target.me.Configuration()
		},
	})
	target.SetHeartbeatHandler(func(rpc raft.RPC) {
		p.heartbeats.Add(1)
		if p.onHeartbeat != nil {
			p.onHeartbeat()
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: p.inTerm.Load(), Success: true}, nil)
	})
	return p
}

func (p *fakeReplica) follow(leader raft.ServerID) { p.led.Store(&leader) }

func (p *fakeReplica) heard() {
	now := time.Now()
	p.contact.Store(&now)
}

// next takes a request as the library's main loop would.
func (p *fakeReplica) next(t *testing.T) raft.RPC {
	t.Helper()
	select {
	case rpc := <-p.consumer:
		return rpc
	case <-time.NewTimer(10 * time.Second).C:
		t.Fatal("no request in 10 s")
		return raft.RPC{}
	}
}

// none checks that no request comes.
func (p *fakeReplica) none(t *testing.T, what string) {
	t.Helper()
	select {
	case rpc := <-p.consumer:
		t.Errorf("%s: replica got %T", what, rpc.Command)
		rpc.Respond(nil, errors.New("unwanted"))
	case <-time.NewTimer(time.Second).C:
	}
}
