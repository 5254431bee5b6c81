package raftnet

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// muxCluster is three nodes that run plain Raft groups over a Mux.
type muxCluster struct {
	t       *testing.T
	net     *memnet.StreamNetwork
	faults  fault.Set
	stalled func(node string, group wire.GroupID) bool
	nodes   []*muxNode
	start   time.Time
}

// muxNode is a node of a muxCluster. Its stores survive restarts.
type muxNode struct {
	name      string
	directory replica.DirectoryID
	mux       *Mux
	replicas  []*muxReplica
}

// muxReplica is a node's replica of one group.
type muxReplica struct {
	id        raft.ServerID
	store     *raft.InmemStore
	snaps     *raft.InmemSnapshotStore
	fsm       *listFSM
	transport *Transport
	raft      *raft.Raft
}

// listFSM records the applied commands.
type listFSM struct {
	mu   sync.Mutex // guards the following field
	list []string
}

func (f *listFSM) Apply(l *raft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.list = append(f.list, string(l.Data))
	return nil
}

func (f *listFSM) all() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.list)
}

func (f *listFSM) Snapshot() (raft.FSMSnapshot, error) {
	return listSnapshot(strings.Join(f.all(), "\n")), nil
}

func (f *listFSM) Restore(r io.ReadCloser) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.list = strings.Split(string(data), "\n")
	return r.Close()
}

type listSnapshot string

func (s listSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := io.WriteString(sink, string(s)); err != nil {
		return err
	}
	return sink.Close()
}

func (s listSnapshot) Release() {}

// newMuxCluster starts the given number of Raft groups on three nodes.
func newMuxCluster(t *testing.T, groups int, f fault.Set) *muxCluster {
	t.Helper()
	c := &muxCluster{
		t: t, net: memnet.NewStreamNetwork(), faults: f, start: time.Now(),
		stalled: func(string, wire.GroupID) bool { return false },
	}
	for i := range 3 {
		c.nodes = append(c.nodes, &muxNode{name: fmt.Sprint("n", i), directory: replica.DirectoryID{byte(i + 1)}})
	}
	for g := range groups {
		var all raft.Configuration
		for i, n := range c.nodes {
			id := replica.ID{Node: n.name, Directory: n.directory, Number: uint64(3*g + i + 1)}
			all.Servers = append(all.Servers, id.Configuration().Servers...)
			n.replicas = append(n.replicas, &muxReplica{
				id: id.ServerID(), store: raft.NewInmemStore(), snaps: raft.NewInmemSnapshotStore(),
			})
		}
		for _, n := range c.nodes {
			r := n.replicas[g]
			_, transport := raft.NewInmemTransport("")
			if err := raft.BootstrapCluster(muxRaftConfig(r.id), r.store, r.store, r.snaps, transport, all); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range c.nodes {
		c.run(i)
	}
	return c
}

func muxRaftConfig(id raft.ServerID) *raft.Config {
	conf := raftlib.Config(id, raftlib.DefaultHeartbeatTimeout, 0, slog.New(slog.DiscardHandler))
	conf.NoSnapshotRestoreOnStart = false
	return conf
}

// run starts a node, or starts it again.
func (c *muxCluster) run(i int) {
	c.t.Helper()
	n := c.nodes[i]
	n.mux = New(Config{
		Node: n.name, Directory: n.directory, Timeout: raftlib.DefaultHeartbeatTimeout,
		Dial: c.net.DialFrom(n.name), Clock: c.clock, Log: slog.New(slog.DiscardHandler), Faults: c.faults,
		Stalled: func(group wire.GroupID) bool { return c.stalled(n.name, group) },
	})
	for g, r := range n.replicas {
		id, err := replica.Parse(r.id)
		if err != nil {
			c.t.Fatal(err)
		}
		if r.transport, err = n.mux.Open(wire.ShardGroup(placement.ShardID(g)), id.Number); err != nil {
			c.t.Fatal(err)
		}
		r.fsm = &listFSM{}
		if r.raft, err = raft.NewRaft(muxRaftConfig(r.id), r.fsm, r.store, r.store, r.snaps, r.transport); err != nil {
			c.t.Fatal(err)
		}
		r.transport.Attach(r.raft)
	}
	c.net.Handle(n.name, n.mux.Serve)
}

func (c *muxCluster) clock() time.Duration { return time.Since(c.start) }

// stop stops a node without notifying its peers, as a crash would.
func (c *muxCluster) stop(i int) {
	c.t.Helper()
	n := c.nodes[i]
	c.net.Handle(n.name, nil)
	if err := n.mux.Close(); err != nil {
		c.t.Error(err)
	}
	for _, r := range n.replicas {
		if err := r.raft.Shutdown().Error(); err != nil {
			c.t.Error(err)
		}
	}
}

func (c *muxCluster) close() {
	for i := range c.nodes {
		c.stop(i)
	}
}

// leader waits for a leader that holds a lease. A failed leadership transfer leaves the leader
// without a lease, so the transfer is retried.
func (c *muxCluster) leader(group, except int) int {
	c.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for i, n := range c.nodes {
			r := n.replicas[group]
			if i != except && r.raft.State() == raft.Leader && r.transport.HoldsLease(r.raft.CurrentTerm()) {
				return i
			}
			if i != except && r.raft.State() == raft.Leader && r.transport.lease.hasEnded(r.raft.CurrentTerm()) {
				r.raft.LeadershipTransfer()
			}
		}
	}
	c.t.Fatalf("group %d has no leader with a lease after 20 s", group)
	return 0
}

// led reports whether some replica of the group says that it leads.
func (c *muxCluster) led(group int) bool {
	return slices.ContainsFunc(c.nodes, func(n *muxNode) bool { return n.replicas[group].raft.State() == raft.Leader })
}

// apply commits a line of text through the group's current leader.
func (c *muxCluster) apply(group int, line string) {
	c.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
		at := c.leader(group, -1)
		if err := c.nodes[at].replicas[group].raft.Apply([]byte(line), 0).Error(); err == nil {
			return
		}
	}
	c.t.Fatalf("group %d: %q is not committed after 20 s", group, line)
}

// settled waits until all replicas of a group have the same list, and returns it.
func (c *muxCluster) settled(group int) []string {
	c.t.Helper()
	var lists [][]string
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		lists = nil
		for _, n := range c.nodes {
			lists = append(lists, n.replicas[group].fsm.all())
		}
		if slices.Equal(lists[0], lists[1]) && slices.Equal(lists[1], lists[2]) {
			return lists[0]
		}
	}
	c.t.Fatalf("group %d: replicas have %d, %d and %d lines after 20 s", group, len(lists[0]), len(lists[1]), len(lists[2]))
	return nil
}

// oneLeader checks that no replica holds a lease while another leads in a later term.
func (c *muxCluster) oneLeader() error {
	for g := range c.nodes[0].replicas {
		var leased []string
		newest, newestTerm := "", uint64(0)
		leasedTerm := uint64(0)
		for _, n := range c.nodes {
			r := n.replicas[g]
			term := r.raft.CurrentTerm()
			if r.raft.State() != raft.Leader || r.raft.CurrentTerm() != term {
				continue
			}
			if term > newestTerm {
				newest, newestTerm = n.name, term
			}
			if r.transport.HoldsLease(term) {
				leased = append(leased, n.name)
				leasedTerm = term
			}
		}
		if len(leased) > 1 || len(leased) == 1 && leasedTerm < newestTerm {
			return fmt.Errorf("group %d at %v: %v hold a lease of term %d, %s leads in term %d",
				g, c.clock(), leased, leasedTerm, newest, newestTerm)
		}
	}
	return nil
}

// hasEnded reports whether the lease of that term was ended.
func (l *lease) hasEnded(term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return term <= l.ended
}

// Raft detects optional interfaces at run time, so a missing method would go unnoticed.
var (
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// muxPair is two nodes with fake replicas.
type muxPair struct {
	snapshotRate int64 // of nodes created from now on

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

// node creates a Mux. The nodes' clocks are hours apart, so that tests fail if the code compares
// readings of different clocks.
func (p *muxPair) node(name string, directory byte, stalled func(wire.GroupID) bool) *Mux {
	start := time.Now().Add(-time.Hour * time.Duration(directory))
	m := New(Config{
		Node: name, Directory: replica.DirectoryID{directory}, Timeout: raftlib.DefaultHeartbeatTimeout, Dial: p.net.DialFrom(name),
		Clock: func() time.Duration { return time.Since(start) }, Stalled: stalled, Log: slog.New(slog.DiscardHandler),
		SnapshotRate: p.snapshotRate,
	})
	p.net.Handle(name, m.Serve)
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
	target.accessors.Store(&raftAccessors{
		state:       func() raft.RaftState { return raft.RaftState(p.is.Load()) },
		term:        p.inTerm.Load,
		commitIndex: func() uint64 { return 0 }, appliedIndex: func() uint64 { return fakeApplied },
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

func (p *fakeReplica) recordContact() {
	now := time.Now()
	p.contact.Store(&now)
}

// next takes a request as Raft's main loop would.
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

// none checks that the replica receives no request within a second.
func (p *fakeReplica) none(t *testing.T, what string) {
	t.Helper()
	select {
	case rpc := <-p.consumer:
		t.Errorf("%s: replica got %T", what, rpc.Command)
		rpc.Respond(nil, errors.New("unwanted"))
	case <-time.NewTimer(time.Second).C:
	}
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// seedCount returns the number of seeds to test, which is lower under -short.
func seedCount(all uint64) uint64 {
	if testing.Short() {
		return (all + 5) / 6
	}
	return all
}

func needsFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}

// fakeApplied is the applied index of a fakeReplica.
const fakeApplied = 50
