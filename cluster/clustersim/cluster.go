package clustersim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/placement"
)

// Shards is the default number of shards in a test cluster.
const Shards = 4

// Network is an in-memory network of named hosts. Cut(from, to, true) blocks one direction between
// two hosts, and Set(from, to, change) modifies its [LinkConfig]. The field Default is the initial
// configuration of every link.
type Network = memnet.Network

// LinkConfig describes one direction between two hosts. Cut stalls streams and drops datagrams,
// Delay is the one-way latency, Jitter the maximum extra delay, and Loss the fraction of packets
// that are lost.
type LinkConfig = memnet.LinkConfig

// Host is a machine on a Network. It can Listen and Dial.
type Host = memnet.Host

// NewNetwork returns an empty network. seed determines loss and jitter.
func NewNetwork(seed uint64) *Network { return memnet.NewNetwork(seed) }

// Cluster is a set of nodes on an in-memory network. Unless noted otherwise, its methods must be
// called from the test's goroutine.
type Cluster struct {
	// Network connects nodes and clients. Each node runs on a host of the same name.
	Network *Network
	// Heartbeat is the Raft heartbeat timeout; the default is 500 ms. With a longer timeout, an
	// idle cluster takes less CPU to simulate, but failover is slower. Use 10 minutes for tests
	// that cover days. Set it before the first node starts.
	Heartbeat time.Duration
	// Shards is the number of shards with which the cluster is formed. Set it before the first node starts.
	Shards int

	// Random is the seeded source for the cluster's random choices. Tests may draw from it to stay
	// reproducible.
	Random *rand.Rand

	t          *testing.T
	configure  func(node string, c *holdfast.Config)
	started    time.Time
	nodes      map[string]*Node
	crashed    sync.WaitGroup // background shutdowns of crashed nodes
	transports []*http.Transport
}

// Run forms a cluster in a new synctest bubble, runs test, and stops the cluster. The nodes, at
// most 26, are named a, b, c and so on.
func Run(t *testing.T, nodes int, classes map[string]actor.Class, test func(t *testing.T, c *Cluster)) {
	t.Helper()
	Bubble(t, func(t *testing.T) {
		c := New(t, 0, func(node string, config *holdfast.Config) {
			config.Classes = classes
			config.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", node)
		})
		defer c.Close()
		if err := c.Form(Letters(nodes)...); err != nil {
			t.Fatal(err)
		}
		test(t, c)
	})
}

// Letters returns the first n of the names a, b, c and so on.
func Letters(n int) (names []string) {
	for i := range n {
		names = append(names, string(rune('a'+i)))
	}
	return names
}

// New returns an empty cluster. It must be called inside a synctest bubble. The configure callback
// runs each time a node starts. The seed determines packet loss, jitter and the values of Random.
func New(t *testing.T, seed uint64, configure func(node string, c *holdfast.Config)) *Cluster {
	t.Helper()
	c := &Cluster{
		Network: NewNetwork(seed), Shards: Shards, t: t, configure: configure, started: time.Now(),
		Random: NewRand(seed), nodes: make(map[string]*Node),
	}
	c.Network.Default = LinkConfig{Delay: 500 * time.Microsecond}
	return c
}

// NewRand returns the initial value of Cluster.Random for a seed.
func NewRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0x706c6f74)) }

// Add creates a stopped node with an empty disk. Once started, the node contacts the nodes listed
// in join and joins their cluster, or forms a new one with them. The expect argument is the number
// of nodes needed to form a new cluster.
func (c *Cluster) Add(name string, expect int, join ...string) *Node {
	n := &Node{
		cluster: c, name: name, Disk: NewDisk(), control: newControlStore(),
		join: join, expect: expect, proc: &nodeProcess{}, stopped: true,
	}
	c.nodes[name] = n
	return n
}

// Remove forgets a node that has been decommissioned and stopped.
func (c *Cluster) Remove(name string) { delete(c.nodes, name) }

// Node returns a node, running or not.
func (c *Cluster) Node(name string) *Node {
	n := c.nodes[name]
	if n == nil {
		c.t.Helper()
		c.t.Fatalf("the cluster has no node %q, only %q", name, c.Names())
	}
	return n
}

// Names returns the names of all nodes, sorted.
func (c *Cluster) Names() []string { return slices.Sorted(maps.Keys(c.nodes)) }

// Up returns the names of the nodes that serve clients, sorted.
func (c *Cluster) Up() []string {
	return slices.DeleteFunc(c.Names(), func(name string) bool { return c.nodes[name].Running() == nil })
}

// Any returns a random running node.
func (c *Cluster) Any() *holdfast.Node {
	up := c.Up()
	if len(up) == 0 {
		c.t.Helper()
		c.t.Fatal("no node of the cluster serves clients")
	}
	return c.nodes[up[c.Random.IntN(len(up))]].Running()
}

// Form starts the named nodes as a new cluster and waits until it has settled.
func (c *Cluster) Form(names ...string) error {
	for _, name := range names {
		c.Add(name, len(names), names...).StartAsync()
	}
	var errs []error
	for _, name := range names {
		errs = append(errs, c.nodes[name].Wait(c.Timeout()))
	}
	return errors.Join(append(errs, c.Eventually("a cluster", c.Timeout(), func() error { return c.Settled(names...) }))...)
}

// Timeout returns a duration that is long enough for several elections.
func (c *Cluster) Timeout() time.Duration { return max(time.Minute, 24*c.Heartbeat) }

// Eventually polls f until it returns nil or the time limit has passed. After a timeout it returns
// an error that starts with the given description.
func (c *Cluster) Eventually(what string, limit time.Duration, f func() error) error {
	began := time.Now()
	err := f()
	for err != nil && time.Since(began) < limit {
		// Back off so that polling does not dominate long waits.
		time.Sleep(max(20*time.Millisecond, c.Heartbeat/100, time.Since(began)/20))
		err = f()
	}
	if err != nil {
		return fmt.Errorf("%s: timed out after %v: %w", what, limit, err)
	}
	return nil
}

// Settled returns nil if the cluster consists of the named nodes, no shard is moving, and every
// shard has an owner and all of its replicas.
func (c *Cluster) Settled(names ...string) error {
	replicas := 0
	for _, name := range names {
		n := c.Node(name)
		if n.Running() == nil {
			return fmt.Errorf("%s is not running", name)
		}
		status := n.Internals().Cluster.Status()
		replicas += len(status.Shards)
		if len(status.Nodes) != len(names) {
			return fmt.Errorf("%s knows of %d nodes, want %d", name, len(status.Nodes), len(names))
		}
		if status.Total != c.ShardCount() || status.Total < status.Wanted {
			return fmt.Errorf("%s knows of %d shards, want %d", name, status.Total, max(status.Wanted, c.ShardCount()))
		}
		if n := len(status.Rebalance.Steps); n > 0 {
			return fmt.Errorf("%d shards are moving", n)
		}
	}
	if want := c.ShardCount() * min(len(names), placement.ReplicationFactor); replicas != want {
		return fmt.Errorf("there are %d replicas, want %d", replicas, want)
	}
	return c.Owned()
}

// ShardCount returns the highest number of shards that a running node knows of.
func (c *Cluster) ShardCount() int {
	shards := c.Shards
	for _, name := range c.Up() {
		shards = max(shards, c.nodes[name].Internals().Cluster.Shards())
	}
	return shards
}

// GrowShards starts splitting shards until there are that many. It waits for a healthy cluster, but not for the splits.
func (c *Cluster) GrowShards(shards int) error {
	return c.Eventually(fmt.Sprint("grow to ", shards, " shards"), c.Timeout(), func() error {
		return c.nodes[c.Up()[0]].Internals().Cluster.GrowShards(c.t.Context(), shards)
	})
}

// Owned returns nil if every shard has an owner that can prove its ownership.
func (c *Cluster) Owned() error {
	for shard := range placement.ShardID(c.ShardCount()) {
		if c.OwnerOf(shard) == "" {
			return fmt.Errorf("shard %d has no owner", shard)
		}
	}
	return nil
}

// OwnerOf returns the name of the node that can prove that it owns the shard, or "".
func (c *Cluster) OwnerOf(shard placement.ShardID) string {
	for _, name := range c.Up() {
		if c.nodes[name].owns(shard) {
			return name
		}
	}
	return ""
}

// Owner returns the node on which an object runs. It waits until there is one.
func (c *Cluster) Owner(class, name string) *Node {
	c.t.Helper()
	var owner string
	err := c.Eventually("an owner of "+class+"/"+name, c.Timeout(), func() error {
		for _, up := range c.Up() {
			id := c.nodes[up].Running().Object(class, name).ID()
			if owner = c.OwnerOf(placement.ShardOf(id, c.ShardCount())); owner != "" {
				return nil
			}
		}
		return errors.New("no owner")
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return c.nodes[owner]
}

// ShardOf returns an object's shard in a cluster with the default number of shards.
func ShardOf(object actor.ID) placement.ShardID { return placement.ShardOf(object, Shards) }

// Partition separates the named nodes from the other nodes until Heal is called. The named nodes
// can still reach each other, and clients can still reach all nodes.
func (c *Cluster) Partition(names ...string) {
	for _, a := range names {
		for b := range c.nodes {
			if !slices.Contains(names, b) {
				c.Network.Cut(a, b, true)
				c.Network.Cut(b, a, true)
			}
		}
	}
}

// Heal removes all network faults between nodes.
func (c *Cluster) Heal() {
	for a := range c.nodes {
		for b := range c.nodes {
			c.Network.Set(a, b, func(w *LinkConfig) { *w = c.Network.Default })
		}
	}
}

// Dial connects a client to a node. It can be used as websocket.Dialer.NetDialContext and is safe
// for concurrent use.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.Network.Dial(ctx, network, address)
}

// Client returns an HTTP client that can reach each Node.URL.
func (c *Cluster) Client() *http.Client {
	transport := &http.Transport{DialContext: c.Network.Dial}
	c.transports = append(c.transports, transport)
	return &http.Client{Transport: transport}
}

// Close stops all nodes and closes idle client connections.
func (c *Cluster) Close() {
	c.t.Helper()
	for _, transport := range c.transports {
		transport.CloseIdleConnections()
	}
	c.Heal()
	var stopping sync.WaitGroup
	for _, n := range c.nodes {
		stopping.Go(func() { _ = n.Shutdown() })
	}
	stopping.Wait()
	c.crashed.Wait()
	time.Sleep(time.Minute + 12*c.Heartbeat) // let memberlist's timers expire; they outlive its Shutdown
}
