package clustertest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
)

// Node is a machine with a node of the cluster, running or not.
type Node struct {
	// Disk is the machine's. A crash replaces it by what it leaves.
	Disk *Disk

	cluster *Cluster
	name    string
	control *control
	join    []string // hosts
	expect  int
	life    *life // the present one, or the last
	away    bool  // there is no present one
}

// life is that of a node's process.
type life struct {
	host   *Host
	cancel context.CancelFunc
	over   chan struct{} // closed when Start has returned, with the following fields
	node   *holdfast.Node
	err    error
	parts  Parts
}

// leave returns what was the life of the node, which has none now.
func (n *Node) leave() *life {
	n.away = true
	return n.life
}

// Parts are what a node is made of, for tests of Holdfast itself.
type Parts struct {
	Cluster *cluster.Node
	Host    *actor.Host
	Store   *store.Store
}

// Name returns the node's name, which is also its host's.
func (n *Node) Name() string { return n.name }

// URL returns where the node serves clients, also while it does not run.
func (n *Node) URL() string { return "http://" + n.name + ":80" }

// OperatorsURL returns where it serves operators.
func (n *Node) OperatorsURL() string { return "http://" + n.name + ":81" }

// Host returns the node's end of the network, from Begin to its end; else nil.
func (n *Node) Host() *Host {
	if n.away {
		return nil
	}
	return n.life.host
}

// Parts returns what the running node is made of.
func (n *Node) Parts() Parts { return n.life.parts }

// Begin starts the node on what its disk holds, and does not wait.
func (n *Node) Begin() {
	c := n.cluster
	ctx, cancel := context.WithCancel(context.Background())
	now := &life{host: c.Network.Boot(n.name), cancel: cancel, over: make(chan struct{})}
	n.life, n.away = now, false
	config := holdfast.Config{
		Dir: "/data", Name: n.name, Shards: c.Shards,
		Cluster: &holdfast.ClusterConfig{Insecure: true, BootstrapExpect: n.expect, GracePeriod: time.Hour},
		Limits:  holdfast.Limits{IdleTimeout: 2 * time.Second},
		Platform: holdfast.Platform{
			HTTPListener: now.host.Listen(n.name + ":80"), AdminListener: now.host.Listen(n.name + ":81"), PeerListener: now.host.Listen(n.name + ":7000"),
			Dial: now.host.DialLink, Gossip: now.host.Gossip(), FS: n.Disk, Control: n.control,
			Clock: func() time.Duration { return time.Since(c.begun) },
		},
	}
	for _, host := range n.join {
		config.Cluster.Join = append(config.Cluster.Join, c.Network.GossipAddress(host))
	}
	c.configure(n.name, &config)
	parts := &Parts{}
	hooks := &config.Platform.Hooks
	change := hooks.Cluster
	hooks.Cluster = func(conf *cluster.Config) {
		conf.New.HeartbeatTimeout = c.Heartbeat
		if change != nil {
			change(conf)
		}
	}
	disk := n.Disk
	disk.opens(true)
	hooks.Opened = func(c *cluster.Node, h *actor.Host, s *store.Store) {
		*parts = Parts{c, h, s}
		disk.opens(false)
	}
	go func() {
		defer close(now.over)
		now.node, now.err = holdfast.Start(ctx, config)
		now.parts = *parts
	}()
}

// Wait waits until the node serves clients, or could not start.
func (n *Node) Wait(limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-n.life.over:
		return n.life.err
	case <-timer.C:
		return fmt.Errorf("node %s has not started after %v", n.name, limit)
	}
}

// Start starts a node that was stopped, killed or lost its power, and waits until it
// serves clients.
func (n *Node) Start() {
	n.cluster.t.Helper()
	n.Begin()
	if err := n.Wait(n.cluster.Patience()); err != nil {
		n.cluster.t.Fatal(err)
	}
}

// Running returns the node if it serves clients, else nil.
func (n *Node) Running() *holdfast.Node {
	if n.away {
		return nil
	}
	select {
	case <-n.life.over:
		return n.life.node
	default:
		return nil
	}
}

// Stop ends the node in order. It must leave no connection behind.
func (n *Node) Stop() {
	n.cluster.t.Helper()
	if err := n.Halt(); err != nil {
		n.cluster.t.Errorf("node %s: Shutdown() = %v", n.name, err)
	}
}

// Halt is Stop for a node whose peers stop, too: what waits for them is cut off.
func (n *Node) Halt() error {
	if n.away {
		return nil
	}
	host := n.life.host
	err := n.end(30*time.Second + n.cluster.Heartbeat)
	// The libraries of HTTP and gossip close some on goroutines that nobody waits for.
	closed := n.cluster.Eventually("all connections closed", 20*time.Second, func() error {
		if open := host.Open(); len(open) > 0 {
			return fmt.Errorf("%v are open", open)
		}
		return nil
	})
	if closed != nil {
		n.cluster.t.Errorf("node %s: %v", n.name, closed)
	}
	host.Off(false)
	return err
}

// end closes what began and forgets it.
func (n *Node) end(patience time.Duration) error {
	n.cluster.Network.interrupt(n.name, true)
	n.Disk.Proceed()
	n.life.cancel()
	<-n.life.over
	node := n.leave().node
	if node == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return node.Shutdown(ctx)
}

// Kill ends the node at once, as kill -9 does: what was written is there, and its peers
// notice broken connections.
func (n *Node) Kill() { n.Crash(false) }

// PowerOff ends the node at once as a power loss does: what was not synced may be lost,
// and its peers are left in the dark.
func (n *Node) PowerOff() { n.Crash(true) }

// Crash is PowerOff or Kill. What of the node still runs acts on a disk and a network that nobody
// sees any more.
func (n *Node) Crash(power bool) {
	if n.away {
		return
	}
	c := n.cluster
	n.life.host.Off(power)
	n.Disk = n.Disk.Crash(power, rand.New(rand.NewPCG(c.Random.Uint64(), 0)))
	n.control = n.control.clone()
	ghost := n.leave()
	ghost.cancel()
	c.ghosts.Go(func() {
		<-ghost.over
		if n := ghost.node; n != nil {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			_ = n.Shutdown(ctx) // it has every reason to complain
		}
	})
}

// Freeze has the node stand still to others, as a machine that hangs: nothing that it
// sends or writes arrives, and nothing reaches it, while its connections stay open.
func (n *Node) Freeze() {
	n.Disk.Hang()
	n.around(func(w *Weather) { w.Cut = true })
}

// Thaw ends Freeze.
func (n *Node) Thaw() {
	n.Disk.Proceed()
	n.around(func(w *Weather) { *w = n.cluster.Network.Usual })
}

// around changes the weather between the host and everybody, also nodes that are down now.
func (n *Node) around(change func(*Weather)) {
	for _, other := range append(n.cluster.Network.names(), n.cluster.Names()...) {
		if other != n.name {
			n.cluster.Network.Set(n.name, other, change)
			n.cluster.Network.Set(other, n.name, change)
		}
	}
}

// proofPatience is how long an owner may take to prove what it is.
const proofPatience = 100 * time.Millisecond

// owns asks for a proof as every read does. A term may have no lease: then it takes an
// entry.
func (n *Node) owns(shard placement.ShardID) bool {
	node := n.life.parts.Cluster
	ownership, err := node.Ownership(shard)
	if err != nil {
		return false
	}
	proof := make(chan error, 1)
	node.Prove(shard, ownership, func(err error) { proof <- err })
	patience := time.NewTimer(proofPatience)
	defer patience.Stop()
	select {
	case err := <-proof:
		return err == nil
	case <-patience.C:
		return false
	}
}
