package clustertest

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
)

// Options describes a cluster.
type Options struct {
	// Nodes is the number of nodes, at most 26. They are named a, b, c and so on.
	Nodes   int
	Classes map[string]actor.Class
	// Auth and Routes are as in [holdfast.Config] and [holdfast.HTTPConfig]. They apply to clients that connect
	// to a Node.URL, and not to calls through [Cluster.Any].
	Auth   *holdfast.AuthConfig
	Routes func(node *holdfast.Node, mux *http.ServeMux)
	// Heartbeat is the Raft heartbeat timeout; the default is 500 ms. With a longer timeout, an idle cluster
	// takes less CPU to simulate, but failover is slower. Use 10 minutes for tests that cover days.
	Heartbeat time.Duration
	// Seed determines packet loss, jitter and the results of [Cluster.Any].
	Seed uint64
	// Configure, if set, changes a node's configuration each time the node starts.
	Configure func(node string, config *holdfast.Config)
}

// Cluster is a set of nodes on an in-memory network. Unless noted otherwise, its methods must be
// called from the test's goroutine.
type Cluster struct{ sim *clustersim.Cluster }

// Run forms a cluster in a new synctest bubble, runs test, and stops the cluster. The nodes, at
// most 26, are named a, b, c and so on.
func Run(t *testing.T, nodes int, classes map[string]actor.Class, test func(t *testing.T, c *Cluster)) {
	t.Helper()
	RunWith(t, Options{Nodes: nodes, Classes: classes}, test)
}

// RunWith is like [Run] with further options.
func RunWith(t *testing.T, o Options, test func(t *testing.T, c *Cluster)) {
	t.Helper()
	clustersim.Bubble(t, func(t *testing.T) {
		sim := clustersim.New(t, o.Seed, func(node string, config *holdfast.Config) {
			config.Classes, config.Auth, config.HTTP.Routes = o.Classes, o.Auth, o.Routes
			config.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", node)
			if o.Configure != nil {
				o.Configure(node, config)
			}
		})
		defer sim.Close()
		sim.Heartbeat = cmp.Or(o.Heartbeat, sim.Heartbeat)
		if err := sim.Form(clustersim.Letters(o.Nodes)...); err != nil {
			t.Fatal(err)
		}
		test(t, &Cluster{sim})
	})
}

// Names returns the names of all nodes, sorted.
func (c *Cluster) Names() []string { return c.sim.Names() }

// Node returns a node, running or not.
func (c *Cluster) Node(name string) *Node { return &Node{c.sim.Node(name)} }

// Owner returns the node on which an object runs. It waits until there is one.
func (c *Cluster) Owner(class, name string) *Node { return &Node{c.sim.Owner(class, name)} }

// Any returns a random running node.
func (c *Cluster) Any() *holdfast.Node { return c.sim.Any() }

// Client returns an HTTP client that can reach each Node.URL.
func (c *Cluster) Client() *http.Client { return c.sim.Client() }

// Dial connects a client to a node. It can be used as websocket.Dialer.NetDialContext and is safe
// for concurrent use.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.sim.Dial(ctx, network, address)
}

// Eventually polls f until it returns nil or the time limit has passed. After a timeout it returns
// an error that starts with the given description.
func (c *Cluster) Eventually(what string, limit time.Duration, f func() error) error {
	return c.sim.Eventually(what, limit, f)
}

// Partition separates the named nodes from the other nodes until Heal is called. The named nodes
// can still reach each other, and clients can still reach all nodes.
func (c *Cluster) Partition(names ...string) { c.sim.Partition(names...) }

// Link describes one direction between two nodes.
type Link struct {
	Cut    bool          // streams stall and datagrams are dropped
	Delay  time.Duration // one-way latency
	Jitter time.Duration // maximum extra delay
	Loss   float64       // fraction of packets that are lost
}

// SetLink changes the direction from one node to another until Heal is called.
func (c *Cluster) SetLink(from, to string, link Link) {
	c.sim.Network.Set(from, to, func(l *clustersim.LinkConfig) {
		l.Cut, l.Delay, l.Jitter, l.Loss = link.Cut, link.Delay, link.Jitter, link.Loss
	})
}

// Heal removes all network faults between nodes.
func (c *Cluster) Heal() { c.sim.Heal() }

// Node is a simulated machine that runs one Holdfast node. Its disk persists across restarts.
type Node struct{ sim *clustersim.Node }

// Name returns the node's name, which is also its host name on the network.
func (n *Node) Name() string { return n.sim.Name() }

// URL returns the URL of the public listener. The node need not be running.
func (n *Node) URL() string { return n.sim.URL() }

// AdminURL returns the URL of the admin listener.
func (n *Node) AdminURL() string { return n.sim.AdminURL() }

// Running returns the node if it serves clients, else nil.
func (n *Node) Running() *holdfast.Node { return n.sim.Running() }

// Start restarts a stopped node and waits until it serves clients.
func (n *Node) Start() { n.sim.Start() }

// Stop shuts the node down gracefully. The test fails if that returns an error.
func (n *Node) Stop() { n.sim.Stop() }

// Kill simulates SIGKILL: unsynced writes survive and peers see their connections reset.
func (n *Node) Kill() { n.sim.Kill() }

// PowerOff simulates a power loss: unsynced writes are lost and peers are not notified.
func (n *Node) PowerOff() { n.sim.PowerOff() }

// Freeze simulates a hung machine: all network traffic and disk writes block, but connections stay
// open.
func (n *Node) Freeze() { n.sim.Freeze() }

// Thaw ends Freeze.
func (n *Node) Thaw() { n.sim.Thaw() }
