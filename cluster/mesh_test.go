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

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// testCluster runs Nodes on in-memory networks.
type mesh struct {
	t      *testing.T
	gossip *memnet.Gossip
	links  *memnet.Links
	start  time.Time
	nodes  map[string]*meshNode
	load   *traffic // stopped by close if a test has not
	// Settings for nodes started from now on.
	grace           time.Duration
	shards          int
	snapshotEntries int64
	faults          fault.Set
	events          Events
	level           int // Config.FeatureLevel
}

// clusterNode is a member of a testCluster. Its disk persists across restarts.
type meshNode struct {
	*testNode

	mesh    *mesh
	name    string
	fs      vfs.FS
	control *control.MemoryStore
	end     *memnet.End
	network Network

	cancel context.CancelFunc
	opened chan error // closed after the result
}

func newMesh(t *testing.T) *mesh {
	t.Helper()
	return &mesh{
		t: t, gossip: memnet.NewGossip(), links: memnet.NewLinks(), start: time.Now(), nodes: make(map[string]*meshNode),
		grace: time.Hour, shards: 4,
	}
}

// startAsync starts or restarts a node without waiting.
func (m *mesh) begin(name string, network Network) *meshNode {
	m.t.Helper()
	n := m.nodes[name]
	if n == nil {
		n = &meshNode{mesh: m, name: name, fs: vfs.NewMem(), control: control.NewMemoryStore()}
		m.nodes[name] = n
	}
	n.network = network
	n.end = m.gossip.Open()
	network.GracePeriod, network.GossipTransport, network.Internal = m.grace, n.end, name
	network.Dial = m.links.DialFrom(name)
	network.Handle = func(take func(net.Conn)) {
		m.links.Change(func() { m.links.Accept[name] = take })
	}
	cfg := testConfig(n.fs, n.control)
	cfg.Name, cfg.New.Shards, cfg.Network, cfg.faults = name, m.shards, &network, m.faults
	cfg.snapshotEntries, cfg.Events, cfg.FeatureLevel = m.snapshotEntries, m.events, m.level
	cfg.Clock = func() time.Duration { return time.Since(m.start) }
	if os.Getenv("MESH_LOG") != "" {
		cfg.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: meshLevel()})).With("node", name)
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
func (n *meshNode) wait() error {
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
func (m *mesh) run(name string, network Network) *meshNode {
	m.t.Helper()
	n := m.begin(name, network)
	if err := n.wait(); err != nil {
		m.t.Fatalf("start %s: %v", name, err)
	}
	return n
}

// halt stops a node, even if it is still starting.
func (n *meshNode) halt() {
	n.cancel()
	<-n.opened
	n.mesh.links.Change(func() { delete(n.mesh.links.Accept, n.name) })
	if n.testNode != nil {
		n.stop(n.mesh.t)
		n.testNode = nil
	}
}

// loseDisk erases the disk of a stopped node.
func (n *meshNode) loseDisk() { n.fs, n.control = vfs.NewMem(), control.NewMemoryStore() }

func (m *mesh) close() {
	if m.load != nil {
		m.load.halt()
	}
	for _, n := range m.nodes {
		n.halt()
	}
	time.Sleep(time.Minute) // memberlist does not wait for its timers
}

// address returns the node's gossip address.
func (n *meshNode) address() string { return n.end.Address.String() }

// up returns the nodes that have started, by name.
func (m *mesh) up() []*meshNode {
	var running []*meshNode
	for _, n := range m.nodes {
		if n.testNode != nil {
			running = append(running, n)
		}
	}
	slices.SortFunc(running, func(a, b *meshNode) int {
		if a.name < b.name {
			return -1
		}
		return 1
	})
	return running
}

// eventually waits until f returns nil.
func (m *mesh) eventually(what string, limit time.Duration, f func() error) {
	m.t.Helper()
	var err error
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if err = f(); err == nil {
			return
		}
	}
	m.t.Fatalf("%s: timed out after %v: %v", what, limit, err)
}

// settled checks that the shards and the control group are fully replicated on the named nodes
// only.
func (m *mesh) settled(names ...string) error {
	if err := m.holds(names...); err != nil {
		return err
	}
	return m.controlSettled(names...)
}

func (m *mesh) holds(names ...string) error {
	voters := 1
	if len(names) >= placement.Copies {
		voters = placement.Copies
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
			voting += truth(r.Voter)
			if !slices.Contains(names, id.Node) {
				return fmt.Errorf("shard %d has a replica on %s", shard, id.Node)
			}
		}
		if len(r.Replicas) != min(placement.Copies, len(names)) || voting != voters {
			return fmt.Errorf("shard %d has %d replicas and %d voters", shard, len(r.Replicas), voting)
		}
	}
	return nil
}

func (m *mesh) controlSettled(names ...string) error {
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
			voters += truth(s.Suffrage == 0)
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
func (m *mesh) reportOf(shard placement.ShardID) (group.Report, error) {
	for _, n := range m.up() {
		for _, r := range n.replicas.reports(m.t.Context(), group.Look{}) {
			if r.Shard == shard && r.Ownership > 0 {
				return r, nil
			}
		}
	}
	return group.Report{}, fmt.Errorf("shard %d has no owner", shard)
}

// put retries a write on all nodes until it is not rejected.
func (m *mesh) put(shard placement.ShardID, batch string) error {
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
func meshLevel() slog.Level {
	var level slog.Level
	if level.UnmarshalText([]byte(os.Getenv("MESH_LOG"))) != nil {
		return slog.LevelInfo
	}
	return level
}

func truth(b bool) int {
	if b {
		return 1
	}
	return 0
}
