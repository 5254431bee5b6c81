package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/disk"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/raftlog"
	"github.com/holdfast-dev/holdfast/placement"
)

// Node is this process's part of the cluster. Its methods may be called from
// any goroutine; Start and Close once each.
type Node struct {
	// Fixed after Open.
	cfg      Config
	dir      *datadir.Dir
	start    uint64 // number of this start of the directory
	space    *disk.Space
	db       *raftlog.DB
	table    *table.Table // as of Open: for what never changes
	control  *control.Group
	host     *group.Host // what the replicas share
	replicas *replicas
	owners   *Owners
	peers    *peers // nil: the node is alone
	calls    *calls

	duties atomic.Pointer[duties] // nil until the node has started, or if it is alone

	mu    sync.Mutex // guards the following field
	phase phase
}

// phase is how far a node has come in its life.
type phase uint8

const (
	phaseOpen phase = iota
	phaseStarted
	phaseClosed
)

// Open locks the data directory, starts the control group or forms a new cluster
// of this one node, and returns when the cluster's table is known. The directory
// is this process's until Close.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	// A Fatal that ends the process does not return; a Fatal that does return must
	// not let the node go on.
	fatal := cfg.Fatal
	cfg.Fatal = func(err error) { fatal(err); panic(err) }
	dir, err := datadir.Open(cfg.FS, cfg.Dir, cfg.Name, cfg.DefaultName)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, dir: dir}
	n.calls = &calls{level: cfg.FeatureLevel, view: n.view}
	n.owners = newOwners(n.Name(), n.calls.nodes)
	changed := cfg.Events.OwnershipChanged
	n.cfg.Events.OwnershipChanged = func(shard placement.ShardID, ownership uint64) {
		n.owners.owned(shard, ownership)
		changed(shard, ownership)
	}
	if err := n.open(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// open opens the parts. On an error Close closes those that are open.
func (n *Node) open(ctx context.Context) (err error) {
	begins := n.dir.Identity().ClusterID == ""
	n.space, err = disk.Open(n.cfg.FS, n.cfg.Dir, n.cfg.Limits.MinFreeBytes, n.cfg.Log, n.cfg.Events.StorageFull)
	if err != nil {
		return err
	}
	if err := n.space.Suffices(begins); err != nil {
		return err
	}
	n.db, err = raftlog.Open(raftlog.Config{
		Files: n.cfg.Limits.LogFiles,
		FS:    n.cfg.FS, Path: n.dir.Join(datadir.LogDir), Directory: n.dir.ID(), Create: begins,
		Log: n.cfg.Log, Stored: n.cfg.Events.LogStored, Fatal: n.cfg.Fatal, Faults: n.cfg.faults,
	})
	if err != nil {
		return err
	}
	n.start, err = n.db.NextStart()
	if err != nil {
		return err
	}
	if err := n.openControl(ctx); err != nil {
		return err
	}
	n.table = n.control.Table()
	n.replicas = newReplicas(len(n.table.Shards))
	n.owners.use(n.replicas, n.control.Table, n.Address)
	n.host = n.newHost()
	if begins {
		if err := n.dir.SetClusterID(n.table.ClusterID, n.table.HeartbeatMS); err != nil {
			return err
		}
	}
	n.calls.belong(n.control, n.replicas)
	return n.introduce()
}

// newHost starts what the replicas of this node share.
func (n *Node) newHost() *group.Host {
	h := &group.Host{
		DB: n.db, Spool: spool.New(n.cfg.FS, n.dir.Join(datadir.SnapshotDir), n.space), Room: n.space,
		Budget: group.NewBudget(n.cfg.Limits.InFlightBytes), Timeout: time.Duration(n.table.HeartbeatMS) * time.Millisecond,
		Events: n.cfg.Events.Events, Log: n.cfg.Log, Faults: n.cfg.faults, SnapshotEntries: n.cfg.snapshotEntries,
	}
	h.Snapshots = group.NewSnapshotter(len(n.table.Shards))
	h.Prompter = group.NewPrompter(h.Timeout, n.replicas.all)
	return h
}

// Start starts this node's replicas of the shards on that state and returns when
// every shard that it holds alone has an owner, which is this node. After an
// error the node can only be closed.
func (n *Node) Start(ctx context.Context, sm group.StateMachine) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.phase != phaseOpen {
		return fmt.Errorf("cluster: start node: %w", ErrClosed)
	}
	n.phase = phaseStarted
	n.host.State = sm
	h := &hosting{
		dir: n.dir, host: n.host, replicas: n.replicas, transport: n.peers.transport,
		closing: n.owners.keep, table: n.control.Table,
		log: n.cfg.Log, wake: make(chan struct{}, 1),
	}
	t := n.control.Table()
	errs, err := h.act(t)
	if err != nil {
		return fmt.Errorf("cluster: start node in %s: %w", n.cfg.Dir, err)
	}
	for i, err := range errs {
		// What others have, too, need not keep the node from starting.
		if err != nil && errors.Is(err, codec.ErrDataLoss) && len(t.Shards[i].Replicas) > 1 {
			n.cfg.Log.Error("replica not opened, another has to take its place", "shard", i, "error", err)
			errs[i] = nil
		}
	}
	if err := firstOf(errs); err != nil {
		return fmt.Errorf("cluster: start node in %s: %w", n.cfg.Dir, err)
	}
	for _, g := range n.replicas.all() {
		if err := g.WaitReady(ctx); err != nil {
			return fmt.Errorf("cluster: start node in %s: %w", n.cfg.Dir, err)
		}
	}
	if n.peers != nil {
		n.duties.Store(n.begin(h))
		n.tableChanged() // it may have, when nobody was told yet
	}
	return nil
}

// duties are what a node among others does on its own once it has started.
type duties struct {
	hosting *hosting
	steward *control.Steward
}

func (n *Node) begin(h *hosting) *duties {
	h.start()
	return &duties{hosting: h, steward: control.StartSteward(control.StewardConfig{
		Group: n.control, Nodes: stewardNodes{own: n.Name(), calls: n.calls, peers: n.peers}, Node: n.Name(),
		GracePeriod: n.cfg.Network.GracePeriod, Stepped: n.cfg.Events.ShardStepped, Log: n.cfg.Log, Faults: n.cfg.faults,
	})}
}

// close returns when nothing of it is done any more.
func (d *duties) close() {
	d.steward.Close()
	d.hosting.close()
}

// firstOf returns the first error and how many more there are: what is wrong with
// one shard is usually wrong with all.
func firstOf(errs []error) error {
	var first error
	more := -1
	for _, err := range errs {
		if err == nil {
			continue
		}
		more++
		if first == nil {
			first = err
		}
	}
	if more > 0 {
		return fmt.Errorf("%w (and %d more shards)", first, more)
	}
	return first
}

// StateDir is where the state machine's database belongs.
func (n *Node) StateDir() string { return n.dir.Join(datadir.StateDir) }

// Name is the node's name, as recorded in the data directory.
func (n *Node) Name() string { return n.dir.Name() }

// ClusterID names the cluster, for ever.
func (n *Node) ClusterID() string { return n.table.ClusterID }

// IDSecret is the secret behind object IDs. The caller must not change it.
func (n *Node) IDSecret() []byte { return n.table.IDSecret }

// Shards is the number of shards of the cluster.
func (n *Node) Shards() int { return len(n.table.Shards) }

// Owners returns what this node knows of who owns which shard.
func (n *Node) Owners() *Owners { return n.owners }

// Ownership returns the number under which this node may act for the shard's
// objects now. The error is group.ErrNotOwner.
func (n *Node) Ownership(shard placement.ShardID) (uint64, error) {
	g := n.replicas.of(shard)
	if g == nil {
		return 0, group.ErrNotOwner
	}
	return g.Ownership()
}

// Propose puts a batch into the shard's log under that ownership. Batches of one
// shard and ownership take effect in the order of the calls; once one is not
// applied, no later one is. It does not wait for I/O, keeps the batch, and calls
// done exactly once, from any goroutine, also before it returns, with nil after
// StateMachine.Apply has executed the batch, with a group.ErrRefused if it certainly
// was not applied and never will be, else with a group.ErrUnknown. done must not
// block. There is no time-out.
func (n *Node) Propose(shard placement.ShardID, ownership uint64, batch []byte, done func(error)) {
	g := n.replicas.of(shard)
	if g == nil {
		done(group.ErrNotOwner)
		return
	}
	g.Propose(ownership, batch, done)
}

// Confirm proves that the ownership held at a moment after the call began. On an
// error nothing may be released that depends on it.
func (n *Node) Confirm(shard placement.ShardID, ownership uint64) error {
	g := n.replicas.of(shard)
	if g == nil {
		return group.ErrNotOwner
	}
	return g.Confirm(ownership)
}

// Prove is Confirm for callers that can wait: without a lease, as after a hand-over
// that failed, it commits an entry that changes nothing. done is called exactly
// once, from any goroutine, also before it returns; it must not block.
func (n *Node) Prove(shard placement.ShardID, ownership uint64, done func(error)) {
	g := n.replicas.of(shard)
	if g == nil {
		done(group.ErrNotOwner)
		return
	}
	g.Prove(ownership, done)
}

// HandOver gives the leadership of a shard, and by that the ownership, to another
// replica: to that node's, or to the one that has most if none is named. What was taken
// is answered first. The error is group.ErrNotOwner if this node does not own the shard.
func (n *Node) HandOver(ctx context.Context, shard placement.ShardID, to string) error {
	g := n.replicas.of(shard)
	if g == nil {
		return group.ErrNotOwner
	}
	return g.HandOver(ctx, to)
}

// Address returns the internal address of a node that gossip holds for alive.
func (n *Node) Address(node string) (address string, ok bool) {
	if n.peers == nil {
		return "", false
	}
	return n.peers.members.Address(placement.NodeID(node))
}

// Others returns the other nodes of the cluster that gossip holds for alive, each with its
// start, in ascending order of names. Those that still wait to join are not among them.
func (n *Node) Others() []gossip.Member {
	if n.peers == nil {
		return nil
	}
	return slices.DeleteFunc(n.peers.members.All(), func(m gossip.Member) bool {
		return !m.Alive || m.Cluster == "" || string(m.Node) == n.Name()
	})
}

// Leave says good-bye by gossip: others look for this node no more. It goes on
// otherwise, until Close.
func (n *Node) Leave() {
	if n.peers != nil {
		n.peers.leave()
	}
}

// Close takes no more proposals, waits until those in flight have their answers,
// ends all ownerships and closes everything. The state machine may be closed
// after it has returned.
func (n *Node) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.phase == phaseClosed {
		return ErrClosed
	}
	n.phase = phaseClosed
	defer time.AfterFunc(group.CloseTimeout, n.abortReplicas).Stop()
	if d := n.duties.Load(); d != nil {
		d.close()
	}
	var errs []error
	if n.host != nil {
		n.host.Prompter.Close()
		n.host.Snapshots.Close()
		n.replicas.close()
	}
	if n.control != nil {
		errs = append(errs, n.control.Close())
	}
	if n.peers != nil {
		errs = append(errs, n.peers.close())
	}
	if n.db != nil {
		errs = append(errs, n.db.Close())
	}
	if n.space != nil {
		n.space.Close()
	}
	return errors.Join(append(errs, n.dir.Close())...)
}

// abortReplicas interrupts every wait for a Raft group, so that Close never depends on a quorum.
func (n *Node) abortReplicas() {
	if n.control != nil {
		n.control.Abort()
	}
	if n.host != nil {
		for _, g := range n.replicas.all() {
			g.Abort()
		}
	}
}
