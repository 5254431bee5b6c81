package control

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// hangingStore is a log store whose writes can hang. Setting hung blocks them, and closing resume
// releases them.
type hangingStore struct {
	*raft.InmemStore

	hung   atomic.Bool
	resume <-chan struct{}
}

func (s *hangingStore) StoreLogs(logs []*raft.Log) error {
	if s.hung.Load() {
		<-s.resume
	}
	return s.InmemStore.StoreLogs(logs)
}

func startVoter(t *testing.T, links *memnet.StreamNetwork, me replica.ID, voters raft.Configuration, store *hangingStore) *Group {
	t.Helper()
	const timeout = raftlib.DefaultHeartbeatTimeout
	log, start, snapshots := slog.New(slog.DiscardHandler), time.Now(), raft.NewInmemSnapshotStore()
	mux := raftnet.New(raftnet.Config{
		Node: me.Node, Timeout: timeout, Dial: links.DialFrom(me.Node), Log: log, Clock: func() time.Duration { return time.Since(start) },
	})
	t.Cleanup(func() { _ = mux.Close() })
	links.Handle(me.Node, mux.Serve)
	port, err := mux.Open(wire.ControlGroup, me.Number)
	if err != nil {
		t.Fatal(err)
	}
	if err := raftlib.Bootstrap(store, snapshots, voters); err != nil {
		t.Fatal(err)
	}
	r, err := raftlib.Start(raftlib.Config(me.ServerID(), timeout, 0, log), &raft.MockFSM{}, store, store, snapshots, port)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	port.Attach(r.Raft)
	return &Group{raft: r, port: port, me: me, fsm: &fsm{table: &table.Table{HeartbeatMS: timeout.Milliseconds()}}}
}

// Leadership must not be transferred to a follower whose replication is blocked. After two such
// attempts, hashicorp/raft would reject every proposal.
func TestTransferToStalledFollowerLeavesGroupWritable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := []replica.ID{{Node: "a", Number: 1}, {Node: "b", Number: 2}, {Node: "c", Number: 3}}
		var voters raft.Configuration
		for _, id := range ids {
			voters.Servers = append(voters.Servers, id.Configuration().Servers...)
		}
		links := memnet.NewStreamNetwork()
		groups, stores := map[string]*Group{}, map[string]*hangingStore{}
		for _, id := range ids {
			stores[id.Node] = &hangingStore{InmemStore: raft.NewInmemStore(), resume: t.Context().Done()}
			groups[id.Node] = startVoter(t, links, id, voters, stores[id.Node])
		}
		time.Sleep(10 * time.Second)
		name, _ := groups["a"].Leader()
		leader, target := groups[name], ids[0]
		if name == target.Node {
			target = ids[1]
		}
		stores[target.Node].hung.Store(true)
		for transfers := range 5 {
			if err := leader.barrier(); err != nil {
				t.Fatalf("proposal after %d failed transfers: %v", transfers, err)
			}
			if leader.transferLeadership(t.Context(), target.ServerID()) == nil {
				t.Fatal("the transfer to a stalled follower succeeded")
			}
			synctest.Wait()
		}
	})
}
