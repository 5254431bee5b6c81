package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// testDir is the data directory on memory file systems.
const testDir = "/data/node"

const startTimeout = 60 * time.Second

// testNode is a Node with a batchlist state machine.
type testNode struct {
	*Node

	state *batchlist.State
}

func testConfig(fs vfs.FS, control ControlStore) Config {
	return Config{Dir: testDir, Name: "a", Bootstrap: BootstrapConfig{Shards: 4}, FS: fs, Control: control, Log: slog.New(slog.DiscardHandler)}
}

// startNode opens and starts a node and its state.
func startNode(tb testing.TB, cfg Config) *testNode {
	tb.Helper()
	n, err := tryStart(tb, cfg)
	if err != nil {
		tb.Fatalf("start node: %v", err)
	}
	return n
}

// tryStart is like startNode but returns the error.
func tryStart(tb testing.TB, cfg Config) (*testNode, error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	node, err := Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	n := &testNode{Node: node, state: batchlist.Open(tb, cfg.FS, node.StateDir())}
	if err := node.Start(ctx, n.state); err != nil {
		n.stop(tb)
		return nil, err
	}
	return n, nil
}

// stop closes the node and its state.
func (n *testNode) stop(tb testing.TB) {
	tb.Helper()
	if err := n.Close(); err != nil {
		tb.Errorf("close node: %v", err)
	}
	n.state.Close(tb)
}

// write proposes a batch in the current epoch and waits for the result.
func (n *testNode) write(shard placement.ShardID, batch string) error {
	number, err := n.Ownership(shard)
	if err != nil {
		return err
	}
	return n.writeAs(shard, number, batch)
}

func (n *testNode) writeAs(shard placement.ShardID, ownership uint64, batch string) error {
	resp := make(chan error, 1)
	n.Propose(shard, ownership, []byte(batch), func(err error) { resp <- err })
	return <-resp
}

// The leak check ignores memberlist's probe goroutine, which can outlive Shutdown by up to a
// second.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

// seedCount reduces the number of seeds under -short.
func seedCount(all uint64) uint64 {
	if testing.Short() {
		return (all + 5) / 6
	}
	return all
}

// requireFaults skips the test unless bug injection is compiled in.
func requireFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}

// testCluster runs Nodes on in-memory networks.
type testCluster struct {
	t      *testing.T
	gossip *memnet.GossipNetwork
	links  *memnet.StreamNetwork
	start  time.Time
	nodes  map[string]*clusterNode
	load   *writeLoad // stopped by close if a test has not
	// Settings for nodes started from now on.
	grace           time.Duration
	verifyInterval  time.Duration
	shards          int
	snapshotEntries int64
	faults          fault.Set
	events          Events
	level           int // Config.newestLevel
}

// clusterNode is a member of a testCluster. Its disk persists across restarts.
type clusterNode struct {
	*testNode

	cluster  *testCluster
	name     string
	fs       vfs.FS
	control  *control.MemoryStore
	endpoint *memnet.GossipTransport
	network  Network

	cancel context.CancelFunc
	opened chan error // receives the startup result and is then closed
}

func newTestCluster(t *testing.T) *testCluster {
	t.Helper()
	return &testCluster{
		t: t, gossip: memnet.NewGossip(), links: memnet.NewStreamNetwork(), start: time.Now(), nodes: make(map[string]*clusterNode),
		grace: time.Hour, shards: 4,
	}
}

// startAsync starts or restarts a node without waiting.
func (m *testCluster) startAsync(name string, network Network) *clusterNode {
	m.t.Helper()
	n := m.nodes[name]
	if n == nil {
		n = &clusterNode{cluster: m, name: name, fs: vfs.NewMem(), control: control.NewMemoryStore()}
		m.nodes[name] = n
	}
	n.network = network
	n.endpoint = m.gossip.Open()
	network.GracePeriod, network.GossipTransport, network.PeerAddr = m.grace, n.endpoint, name
	network.VerifyInterval = m.verifyInterval
	network.Dial = m.links.DialFrom(name)
	network.Handle = func(take func(net.Conn)) {
		m.links.Handle(name, take)
	}
	cfg := testConfig(n.fs, n.control)
	cfg.Name, cfg.Bootstrap.Shards, cfg.Network, cfg.faults = name, m.shards, &network, m.faults
	cfg.snapshotEntries, cfg.Events, cfg.newestLevel = m.snapshotEntries, m.events, m.level
	cfg.Clock = func() time.Duration { return time.Since(m.start) }
	if os.Getenv("CLUSTER_TEST_LOG") != "" {
		cfg.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: testLogLevel()})).With("node", name)
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel, n.opened, n.testNode = cancel, make(chan error, 1), nil
	go func() {
		defer close(n.opened)
		node, err := Open(ctx, cfg)
		if err != nil {
			n.opened <- err
			return
		}
		started := &testNode{Node: node, state: batchlist.Open(m.t, cfg.FS, node.StateDir())}
		if err := node.Start(ctx, started.state); err != nil {
			n.opened <- errors.Join(err, node.Close())
			started.state.Close(m.t)
			return
		}
		n.testNode = started
	}()
	return n
}

// wait returns the result of the node's startup.
func (n *clusterNode) wait() error {
	timer := time.NewTimer(2 * time.Minute)
	defer timer.Stop()
	select {
	case err := <-n.opened:
		return err
	case <-timer.C:
		return fmt.Errorf("node %s has not started after 2 minutes", n.name)
	}
}

// run starts a node and waits for it.
func (m *testCluster) run(name string, network Network) *clusterNode {
	m.t.Helper()
	n := m.startAsync(name, network)
	if err := n.wait(); err != nil {
		m.t.Fatalf("start %s: %v", name, err)
	}
	return n
}

// halt stops a node, even if it is still starting.
func (n *clusterNode) halt() {
	n.cancel()
	<-n.opened
	n.cluster.links.Handle(n.name, nil)
	if n.testNode != nil {
		n.stop(n.cluster.t)
		n.testNode = nil
	}
}

// loseDisk erases the disk of a stopped node.
func (n *clusterNode) loseDisk() { n.fs, n.control = vfs.NewMem(), control.NewMemoryStore() }

func (m *testCluster) close() {
	if m.load != nil {
		m.load.halt()
	}
	for _, n := range m.nodes {
		n.halt()
	}
	time.Sleep(time.Minute) // let memberlist's timers expire; they outlive its Shutdown
}

// address returns the node's gossip address.
func (n *clusterNode) address() string { return n.endpoint.Address.String() }

// up returns the nodes that have started, sorted by name.
func (m *testCluster) up() []*clusterNode {
	var running []*clusterNode
	for _, n := range m.nodes {
		if n.testNode != nil {
			running = append(running, n)
		}
	}
	slices.SortFunc(running, func(a, b *clusterNode) int {
		if a.name < b.name {
			return -1
		}
		return 1
	})
	return running
}

// eventually waits until f returns nil.
func (m *testCluster) eventually(what string, limit time.Duration, f func() error) {
	m.t.Helper()
	var err error
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if err = f(); err == nil {
			return
		}
	}
	m.t.Fatalf("%s: timed out after %v: %v", what, limit, err)
}

// settled checks that the shards and the control group are fully replicated, and that all their
// replicas are on the named nodes.
func (m *testCluster) settled(names ...string) error {
	if err := m.shardsSettled(names...); err != nil {
		return err
	}
	return m.controlSettled(names...)
}

func (m *testCluster) shardsSettled(names ...string) error {
	voters := 1
	if len(names) >= placement.ReplicationFactor {
		voters = placement.ReplicationFactor
	}
	for shard := range placement.ShardID(m.shards) {
		r, err := m.reportOf(shard)
		if err != nil {
			return err
		}
		voting := 0
		for _, r := range r.Replicas {
			id, err := replica.Parse(r.ID)
			if err != nil {
				return err
			}
			voting += btoi(r.Voter)
			if !slices.Contains(names, id.Node) {
				return fmt.Errorf("shard %d has a replica on %s", shard, id.Node)
			}
		}
		if len(r.Replicas) != min(placement.ReplicationFactor, len(names)) || voting != voters {
			return fmt.Errorf("shard %d has %d replicas and %d voters", shard, len(r.Replicas), voting)
		}
	}
	return nil
}

func (m *testCluster) controlSettled(names ...string) error {
	want := 1
	if len(names) >= 3 {
		want = 3
	}
	if len(names) >= 5 {
		want = 5
	}
	for _, n := range m.up() {
		servers := n.Node.control.Table().Configuration.Servers
		voters := 0
		for _, s := range servers {
			id, err := replica.Parse(raft.ServerID(s.ID))
			if err != nil {
				return err
			}
			if !slices.Contains(names, id.Node) {
				return fmt.Errorf("%s: the control group has %s", n.name, s.ID)
			}
			voters += btoi(s.Suffrage == 0)
		}
		if len(servers) != len(names) || voters != want {
			return fmt.Errorf("%s: the control group has %d members, %d of them voters", n.name, len(servers), voters)
		}
		if got := len(n.Node.control.Table().Nodes); got != len(names) {
			return fmt.Errorf("%s: the table has %d nodes", n.name, got)
		}
	}
	return nil
}

// reportOf returns the report of the shard's owner.
func (m *testCluster) reportOf(shard placement.ShardID) (group.MembershipReport, error) {
	for _, n := range m.up() {
		for _, r := range n.replicas.reports(m.t.Context(), group.RebalanceRound{}) {
			if r.Shard == shard && r.Ownership > 0 {
				return r, nil
			}
		}
	}
	return group.MembershipReport{}, fmt.Errorf("shard %d has no owner", shard)
}

// put tries a write on each node in turn, and repeats as long as the write is rejected.
func (m *testCluster) put(shard placement.ShardID, batch string) error {
	last := group.ErrNotOwner
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, n := range m.up() {
			err := n.write(shard, batch)
			if err == nil || errors.Is(err, group.ErrUnknown) {
				return err
			}
			if !errors.Is(err, group.ErrNotOwner) {
				last = err
			}
		}
	}
	return fmt.Errorf("shard %d takes no write for 30 s: %w", shard, last)
}

// testLogLevel returns the slog level named by CLUSTER_TEST_LOG.
func testLogLevel() slog.Level {
	var level slog.Level
	if level.UnmarshalText([]byte(os.Getenv("CLUSTER_TEST_LOG"))) != nil {
		return slog.LevelInfo
	}
	return level
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// formThree forms a cluster of nodes a, b and c.
func (m *testCluster) formThree() {
	m.t.Helper()
	a := m.startAsync("a", Network{BootstrapExpect: 3})
	for _, name := range []string{"b", "c"} {
		m.startAsync(name, Network{BootstrapExpect: 3, Join: []string{a.address()}})
	}
	for _, n := range m.nodes {
		if err := n.wait(); err != nil {
			m.t.Fatal(err)
		}
	}
	m.eventually("three replicas of all", time.Minute, func() error { return m.settled("a", "b", "c") })
}

// join returns a Network whose seeds are all running nodes.
func (m *testCluster) join() Network {
	var network Network
	for _, n := range m.up() {
		network.Join = append(network.Join, n.address())
	}
	return network
}

// checkPreferredOwners checks that every shard is on its preferred owner.
func (m *testCluster) checkPreferredOwners() error {
	for shard := range placement.ShardID(m.shards) {
		r, err := m.reportOf(shard)
		if err != nil {
			return err
		}
		leader, err := replica.Parse(r.Leader)
		if err != nil {
			return err
		}
		if preferred := m.up()[0].Node.control.Table().Shards[shard].Wanted[0]; leader.Node != preferred {
			return fmt.Errorf("shard %d is owned by %s, want %s", shard, leader.Node, preferred)
		}
	}
	return nil
}

// partition isolates or reconnects a node. With oneWay, only its outgoing streams are cut.
func (m *testCluster) partition(name string, is, oneWay bool) {
	for _, other := range m.up() {
		if other.name == name {
			continue
		}
		m.links.Cut(name, other.name, is)
		if oneWay && is {
			continue
		}
		m.links.Cut(other.name, name, is)
		m.gossip.Cut(m.nodes[name].endpoint, other.endpoint, is)
	}
}
