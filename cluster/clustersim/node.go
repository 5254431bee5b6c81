package clustersim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/placement"
)

// Node is a simulated machine that runs one Holdfast node. It persists across restarts.
type Node struct {
	// Disk is the machine's disk. A crash replaces it with a copy.
	Disk *Disk

	cluster *Cluster
	name    string
	control *controlStore
	join    []string // names of the hosts to contact at startup
	expect  int
	proc    *nodeProcess // the current or last run
	stopped bool
}

// nodeProcess represents a node from one start until it stops or crashes.
type nodeProcess struct {
	host      *Host
	cancel    context.CancelFunc
	started   chan struct{} // closed once holdfast.Start has set the following fields
	node      *holdfast.Node
	err       error
	internals Internals
}

func (n *Node) detach() *nodeProcess {
	n.stopped = true
	return n.proc
}

// Internals exposes a node's components.
type Internals struct {
	Cluster *cluster.Node
	Host    *host.Host
	Store   *store.Store
}

// Name returns the node's name, which is also its host name on the network.
func (n *Node) Name() string { return n.name }

// URL returns the URL of the public listener. The node need not be running.
func (n *Node) URL() string { return "http://" + n.name + ":80" }

// AdminURL returns the URL of the admin listener.
func (n *Node) AdminURL() string { return "http://" + n.name + ":81" }

// Host returns the node's network host, or nil if the node is stopped.
func (n *Node) Host() *Host {
	if n.stopped {
		return nil
	}
	return n.proc.host
}

// Internals returns the components of the running node.
func (n *Node) Internals() Internals { return n.proc.internals }

// StartAsync starts the node without waiting for it.
func (n *Node) StartAsync() {
	c := n.cluster
	ctx, cancel := context.WithCancel(context.Background())
	proc := &nodeProcess{host: c.Network.Boot(n.name), cancel: cancel, started: make(chan struct{})}
	n.proc, n.stopped = proc, false
	config := holdfast.Config{
		Dir: "/data", Name: n.name, Shards: c.Shards,
		Cluster: &holdfast.ClusterConfig{Insecure: true, BootstrapExpect: n.expect, GracePeriod: time.Hour},
		Limits:  holdfast.Limits{IdleTimeout: 2 * time.Second},
		Platform: holdfast.Platform{
			HTTPListener: proc.host.Listen(n.name + ":80"), AdminListener: proc.host.Listen(n.name + ":81"),
			PeerListener: proc.host.Listen(n.name + ":7000"),
			Dial:         proc.host.DialPeer,
			Clock:        func() time.Duration { return time.Since(c.started) },
		},
	}
	*node.ExtrasOf(&config.Internal) = node.Extras{Gossip: proc.host.Gossip(), FS: n.Disk, Control: n.control}
	for _, host := range n.join {
		config.Cluster.Join = append(config.Cluster.Join, c.Network.GossipAddress(host))
	}
	c.configure(n.name, &config)
	parts := &Internals{}
	extras := node.ExtrasOf(&config.Internal)
	change := extras.Cluster
	extras.Cluster = func(conf *cluster.Config) {
		conf.Bootstrap.HeartbeatTimeout = c.Heartbeat
		if change != nil {
			change(conf)
		}
	}
	disk := n.Disk
	disk.setOpening(true)
	extras.Opened = func(c *cluster.Node, h *host.Host, s *store.Store) {
		*parts = Internals{c, h, s}
		disk.setOpening(false)
	}
	go func() {
		defer close(proc.started)
		proc.node, proc.err = holdfast.Start(ctx, config)
		proc.internals = *parts
	}()
}

// Wait waits up to limit for the node to start and returns its startup error.
func (n *Node) Wait(limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-n.proc.started:
		return n.proc.err
	case <-timer.C:
		return fmt.Errorf("node %s has not started after %v", n.name, limit)
	}
}

// Start starts or restarts the node and waits until it serves clients.
func (n *Node) Start() {
	n.cluster.t.Helper()
	n.StartAsync()
	if err := n.Wait(n.cluster.Timeout()); err != nil {
		n.cluster.t.Fatal(err)
	}
}

// Running returns the node if it serves clients, else nil.
func (n *Node) Running() *holdfast.Node {
	if n.stopped {
		return nil
	}
	select {
	case <-n.proc.started:
		return n.proc.node
	default:
		return nil
	}
}

// Stop shuts the node down gracefully. The test fails if that returns an error or leaks a
// connection.
func (n *Node) Stop() {
	n.cluster.t.Helper()
	if err := n.Shutdown(); err != nil {
		n.cluster.t.Errorf("node %s: Shutdown() = %v", n.name, err)
	}
}

// Shutdown is like Stop but returns the shutdown error, which is expected if peers stop at the same
// time.
func (n *Node) Shutdown() error {
	if n.stopped {
		return nil
	}
	host := n.proc.host
	err := n.stopProcess(30*time.Second + n.cluster.Heartbeat)
	// net/http and memberlist close some connections asynchronously.
	closed := n.cluster.Eventually("all connections closed", 20*time.Second, func() error {
		if open := host.OpenConns(); len(open) > 0 {
			return fmt.Errorf("%v are open", open)
		}
		return nil
	})
	if closed != nil {
		n.cluster.t.Errorf("node %s: %v", n.name, closed)
	}
	host.Down(false)
	return err
}

func (n *Node) stopProcess(timeout time.Duration) error {
	n.cluster.Network.Interrupt(n.name, true)
	n.Disk.Resume()
	n.proc.cancel()
	<-n.proc.started
	node := n.detach().node
	if node == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return node.Shutdown(ctx)
}

// Kill simulates SIGKILL: unsynced writes survive and peers see their connections reset. It returns
// once they have, so a later request is not sent to the dead node and gets no unknown outcome.
func (n *Node) Kill() {
	n.Crash(false)
	time.Sleep(time.Nanosecond) // virtual time advances only when all goroutines are blocked
}

// PowerOff simulates a power loss: unsynced writes are lost and peers are not notified.
func (n *Node) PowerOff() { n.Crash(true) }

// Crash is PowerOff if powerLoss is set, and Kill otherwise. The old process shuts down in the
// background, detached from the network and the disk.
func (n *Node) Crash(powerLoss bool) {
	if n.stopped {
		return
	}
	c := n.cluster
	n.proc.host.Down(powerLoss)
	n.Disk = n.Disk.Crash(powerLoss, rand.New(rand.NewPCG(c.Random.Uint64(), 0)))
	n.control = n.control.clone()
	old := n.detach()
	old.cancel()
	c.crashed.Go(func() {
		<-old.started
		if n := old.node; n != nil {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			_ = n.Shutdown(ctx) // errors are expected
		}
	})
}

// Freeze simulates a hung machine: all network traffic and disk writes block, but connections stay
// open.
func (n *Node) Freeze() {
	n.Disk.Hang()
	n.setLinks(func(w *LinkConfig) { w.Cut = true })
}

// Thaw ends Freeze.
func (n *Node) Thaw() {
	n.Disk.Resume()
	n.setLinks(func(w *LinkConfig) { *w = n.cluster.Network.Default })
}

// setLinks changes the links between this node and every other host, whether running or stopped.
func (n *Node) setLinks(change func(*LinkConfig)) {
	for _, other := range append(n.cluster.Network.Names(), n.cluster.Names()...) {
		if other != n.name {
			n.cluster.Network.Set(n.name, other, change)
			n.cluster.Network.Set(other, n.name, change)
		}
	}
}

const proofTimeout = 100 * time.Millisecond

// owns reports whether the node can prove its ownership, as it must for every read.
func (n *Node) owns(shard placement.ShardID) bool {
	node := n.proc.internals.Cluster
	ownership, err := node.Ownership(shard)
	if err != nil {
		return false
	}
	proof := make(chan error, 1)
	node.Prove(shard, ownership, func(err error) { proof <- err })
	timeout := time.NewTimer(proofTimeout)
	defer timeout.Stop()
	select {
	case err := <-proof:
		return err == nil
	case <-timeout.C:
		return false
	}
}
