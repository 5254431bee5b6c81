package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/disk"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// Node is the local member of a cluster. It is safe for concurrent use. Start and Close may each be
// called once.
type Node struct {
	// Immutable after Open.
	cfg       Config
	dir       *datadir.Dir
	start     uint64 // start number: how often the directory has been opened
	space     *disk.SpaceMonitor
	db        *raftlog.DB
	table     *table.Table // the table at the time of Open; use only the fields that never change
	control   *control.Group
	host      *group.SharedResources // resources shared by all replicas
	replicas  *localReplicaSet
	owners    *OwnerLocator
	peers     *peerNetwork // nil on a standalone node
	rpc       *rpcHandler
	load      *overload.Monitor
	reconcile chan struct{} // replicaManager.wake
	// failed is canceled, with the reason, when the node must stop taking part in the cluster.
	failed context.Context //nolint:containedctx // canceled by fail
	fail   context.CancelCauseFunc

	controllers atomic.Pointer[reconcileLoops] // nil before Start
	started     atomic.Bool                    // Start has been called

	mu      sync.Mutex // guards the following fields
	phase   lifecyclePhase
	unwatch func() bool // keeps stopServing from being called; nil before Start
}

type lifecyclePhase uint8

const (
	phaseOpen lifecyclePhase = iota
	phaseStarted
	phaseClosed
)

// Open locks the data directory until Close, forms or joins a cluster if necessary, and starts the
// control group. It returns once the cluster table is known.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	// The node must not continue even if the caller's Fatal returns.
	fatal := cfg.Fatal
	cfg.Fatal = func(err error) { fatal(err); panic(err) }
	dir, err := datadir.Open(cfg.FS, cfg.Dir, cfg.Name, cfg.DefaultName)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, dir: dir, load: new(overload.Monitor)}
	n.failed, n.fail = context.WithCancelCause(context.Background())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(n.failed, func() { cancel(context.Cause(n.failed)) })()
	n.rpc = &rpcHandler{level: cfg.FeatureLevel, load: n.reportLoad, view: n.localView, verify: n.serveVerify}
	n.owners = newOwners(n.Name(), n.rpc.clusterSize, func(shard placement.ShardID) {
		if n.started.Load() {
			cfg.Events.ShardAdded(shard)
		}
	})
	n.reconcile = make(chan struct{}, 1)
	n.rpc.hint = n.owners.Hint
	changed, elected := cfg.Events.OwnershipChanged, cfg.Events.LeaderElected
	n.cfg.Events.OwnershipChanged = func(shard placement.ShardID, ownership uint64) {
		n.owners.onOwnershipChanged(shard, ownership)
		changed(shard, ownership)
	}
	n.cfg.Events.Covered = func(c placement.Coverage) {
		if !cfg.faults.Has(fault.CoverageFromTable) {
			n.owners.grow(c.Shards())
		}
		wake(n.reconcile)
		cfg.Events.Covered(c)
	}
	n.cfg.Events.LeaderElected = func(shard placement.ShardID) {
		n.owners.notifier.notify(shard)
		elected(shard)
	}
	err = n.open(ctx)
	if err = cmp.Or(context.Cause(n.failed), err); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// open opens the node's components. After an error the caller must call Close.
func (n *Node) open(ctx context.Context) (err error) {
	if n.dir.Identity().Recovery == datadir.RecoveryBegun {
		return fmt.Errorf("cluster: a recovery of %s was interrupted: run 'holdfast recover' again", n.cfg.Dir)
	}
	isNew := n.dir.Identity().ClusterID == ""
	n.space, err = disk.Open(n.cfg.FS, n.cfg.Dir, n.cfg.Limits.MinFreeBytes, n.cfg.Log, n.cfg.Events.StorageFull)
	if err != nil {
		return err
	}
	if err := n.space.CheckSize(isNew); err != nil {
		return err
	}
	n.db, err = raftlog.Open(raftlog.Config{
		Files: n.cfg.Limits.LogFiles, Load: n.load,
		FS: n.cfg.FS, Path: n.dir.Join(datadir.LogDir), Directory: n.dir.ID(), Create: isNew,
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
	n.replicas = newReplicaSet()
	n.owners.attach(n.replicas, n.control.Table, n.Address)
	n.host = n.newSharedResources()
	if isNew {
		if err := n.dir.SetClusterID(n.table.ClusterID, n.table.HeartbeatMS, n.table.Epoch); err != nil {
			return err
		}
	}
	if err := n.dir.EndRecovery(); err != nil {
		return err
	}
	n.rpc.setJoined(n.control, n.replicas)
	return n.announceCluster()
}

func (n *Node) newSharedResources() *group.SharedResources {
	h := &group.SharedResources{
		DB: n.db, Spool: spool.New(n.cfg.FS, n.dir.Join(datadir.SnapshotDir), n.space), Space: n.space,
		Budget: group.NewInflightBudget(n.cfg.Limits.InFlightBytes), Timeout: time.Duration(n.table.HeartbeatMS) * time.Millisecond,
		Events: n.cfg.Events.Events, Log: n.cfg.Log, Faults: n.cfg.faults, SnapshotEntries: n.cfg.snapshotEntries, Load: n.load,
	}
	h.Rounds = group.NewRoundScheduler()
	h.Snapshots = group.NewSnapshotter()
	h.Elections = group.NewElectionTrigger(h.Timeout, n.replicas.all)
	return h
}

// Start opens the local shard replicas with sm as their state machine. It waits until this node
// owns each shard that has no replica elsewhere. After an error the node can only be closed.
func (n *Node) Start(ctx context.Context, sm group.StateMachine) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.phase != phaseOpen {
		return fmt.Errorf("cluster: start node: %w", ErrClosed)
	}
	n.phase = phaseStarted
	n.host.State = sm
	n.started.Store(true)
	h := &replicaManager{
		dir: n.dir, host: n.host, replicas: n.replicas, transport: n.peers.transport,
		beforeDrop: n.owners.learnFromReplica, table: n.control.Table, setAside: n.setAsideDir(),
		grow: n.owners.grow, log: n.cfg.Log, wake: n.reconcile,
	}
	t := n.control.Table()
	errs, err := h.applyTable(t)
	if err != nil {
		return fmt.Errorf("cluster: start node in %s: %w", n.cfg.Dir, err)
	}
	t = t.WithShards(len(errs))
	for i, err := range errs {
		// Data loss does not prevent startup if the shard has other replicas, or can be recovered again.
		if err != nil && errors.Is(err, codec.ErrDataLoss) && (len(t.Shards[i].Replicas) > 1 || t.Shards[i].Recoveries > 0) {
			n.cfg.Log.Error("replica lost data and must be replaced", "shard", i, "error", err)
			errs[i] = nil
		}
	}
	if err := summarizeErrors(errs); err != nil {
		return fmt.Errorf("cluster: start node in %s: %w", n.cfg.Dir, err)
	}
	for _, g := range n.replicas.all() {
		if err := g.WaitReady(ctx); err != nil {
			return fmt.Errorf("cluster: start node in %s: %w", n.cfg.Dir, err)
		}
	}
	h.countSetAside()
	n.unwatch = context.AfterFunc(n.failed, n.stopServing)
	h.start()
	n.controllers.Store(n.startControllers(h))
	n.onTableChanged() // handle table changes that happened before the loops were running
	return nil
}

// reconcileLoops run after Start.
type reconcileLoops struct {
	replicas   *replicaManager
	rebalancer *control.Rebalancer

	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (n *Node) startControllers(h *replicaManager) *reconcileLoops {
	network := cmp.Or(n.cfg.Network, &Network{})
	c := &reconcileLoops{replicas: h, rebalancer: control.StartRebalancer(control.RebalancerConfig{
		Group: n.control, Nodes: rebalancerClient{self: n.Name(), rpc: n.rpc, peers: n.peers}, Node: n.Name(),
		GracePeriod: network.GracePeriod, Stepped: n.cfg.Events.ShardStepped, Log: n.cfg.Log, Faults: n.cfg.faults,
		IgnoreLoad: network.IgnoreLoad, Standalone: n.peers == nil,
	})}
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	if interval := network.VerifyInterval; interval > 0 {
		c.running.Go(func() { n.verifyLoop(ctx, interval) })
	}
	if n.cfg.minShards > n.WantedShards() {
		c.running.Go(func() { n.growToConfigured(ctx, n.cfg.minShards) })
	}
	return c
}

func (c *reconcileLoops) close() {
	c.cancel()
	c.running.Wait()
	c.rebalancer.Close()
	c.replicas.close()
}

// summarizeErrors returns the first error with a count of the others, because shards usually fail
// for the same reason.
func summarizeErrors(errs []error) error {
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

// StateDir returns the directory for the state machine's database.
func (n *Node) StateDir() string { return n.dir.Join(datadir.StateDir) }

// Name returns the node name stored in the data directory.
func (n *Node) Name() string { return n.dir.Name() }

// ClusterID returns the cluster's permanent ID.
func (n *Node) ClusterID() string { return n.table.ClusterID }

// HistoryID identifies the cluster's data since its last recovery. It has the format of ClusterID, and
// equals it until the first recovery. Unlike ClusterID, it distinguishes a recovered cluster from the
// original, which may still be running.
func (n *Node) HistoryID() string {
	epoch := n.table.Epoch
	if epoch.Number == 0 {
		return n.table.ClusterID
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", n.table.ClusterID, epoch.Number, epoch.Directory))
	return hex.EncodeToString(sum[:])[:len(n.table.ClusterID)]
}

// IDSecret returns the secret from which object IDs are derived. The caller must not modify it.
func (n *Node) IDSecret() []byte { return n.table.IDSecret }

// Shards returns the number of shards that the node knows of: from the cluster table, from the splits that its
// replicas have applied, and from owner hints. It never decreases, and exceeds the table's while a split is pending.
func (n *Node) Shards() int { return int(n.owners.shards.Load()) }

// InitialShards returns the number of shards with which the cluster was created.
func (n *Node) InitialShards() int { return n.table.InitialShards }

// ObjectOwnership is like Ownership for an object's shard. The epoch covers the object. It can be used with
// whichever shard OwnerLocator.ShardOf returns later, because a child's epochs exceed all that its parent had
// before the split.
func (n *Node) ObjectOwnership(object [32]byte) (uint64, error) {
	for {
		shard := n.owners.ShardOf(object)
		// The node learns of a split before the next epoch begins.
		if epoch, err := n.Ownership(shard); n.owners.ShardOf(object) == shard {
			return epoch, err
		}
	}
}

// Owners returns the node's view of shard ownership.
func (n *Node) Owners() *OwnerLocator { return n.owners }

// Ownership returns the current ownership epoch if this node owns the shard, and group.ErrNotOwner
// otherwise.
func (n *Node) Ownership(shard placement.ShardID) (uint64, error) {
	g := n.replicas.get(shard)
	if g == nil {
		return 0, group.ErrNotOwner
	}
	return g.Ownership()
}

// Propose appends a batch to the shard's log in the given ownership epoch. It keeps a reference to
// the batch, does not wait for I/O and has no timeout. Batches of one shard and epoch are applied
// in call order. If one batch is not applied, no later batch of that epoch is applied either.
//
// The done callback runs exactly once and must not block. It may run on any goroutine, even before
// Propose returns. It receives nil after the state machine has applied the batch, group.ErrRejected
// if the batch will never be applied, and group.ErrUnknown if the outcome is unknown.
func (n *Node) Propose(shard placement.ShardID, ownership uint64, batch []byte, done func(error)) {
	g := n.replicas.get(shard)
	if g == nil {
		done(group.ErrNotOwner)
		return
	}
	g.Propose(ownership, batch, done)
}

// Confirm verifies that the ownership epoch was current at some point during the call. After an
// error the shard's local state may be stale, so the caller must not send any output based on it.
func (n *Node) Confirm(shard placement.ShardID, ownership uint64) error {
	g := n.replicas.get(shard)
	if g == nil {
		return group.ErrNotOwner
	}
	return g.Confirm(ownership)
}

// Prove is the asynchronous form of Confirm. If there is no lease, for example after a failed
// handover, it proves ownership by committing an empty entry. The done callback runs exactly once
// and must not block. It may run on any goroutine, even before Prove returns.
func (n *Node) Prove(shard placement.ShardID, ownership uint64, done func(error)) {
	g := n.replicas.get(shard)
	if g == nil {
		done(group.ErrNotOwner)
		return
	}
	g.Prove(ownership, done)
}

// HandOver completes the pending proposals of a shard and transfers its ownership to the named
// node. If the name is empty, it picks any up-to-date voter. It returns group.ErrNotOwner if this
// node does not own the shard.
func (n *Node) HandOver(ctx context.Context, shard placement.ShardID, to string) error {
	g := n.replicas.get(shard)
	if g == nil {
		return group.ErrNotOwner
	}
	return g.HandOver(ctx, to)
}

// Address returns the last peer address that gossip reported for a node.
func (n *Node) Address(node string) (address string, ok bool) {
	if n.peers == nil {
		return "", false
	}
	return n.peers.members.Address(placement.NodeID(node))
}

// Peers returns the other live members, sorted by name. Nodes that have not joined yet are omitted.
func (n *Node) Peers() []gossip.Member {
	if n.peers == nil {
		return nil
	}
	return slices.DeleteFunc(n.peers.members.All(), func(m gossip.Member) bool {
		return !m.Alive || m.Cluster == "" || string(m.Node) == n.Name()
	})
}

// Leave announces the node's departure through gossip. The node keeps running until Close.
func (n *Node) Leave() {
	if n.peers != nil {
		n.peers.leave()
	}
}

// Close rejects new proposals, waits for pending ones, gives up all shards and releases the node's
// resources. The state machine may be closed afterwards.
func (n *Node) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.phase == phaseClosed {
		return ErrClosed
	}
	n.phase = phaseClosed
	if n.unwatch != nil {
		n.unwatch()
	}
	defer time.AfterFunc(group.CloseTimeout, n.abortReplicas).Stop()
	if d := n.controllers.Load(); d != nil {
		d.close()
	}
	var errs []error
	if n.host != nil {
		n.host.Elections.Close()
		n.host.Snapshots.Close()
		n.replicas.close()
		n.host.Rounds.Close()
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

// openControl opens the local replica of the control group, bootstrapping first if the node has no
// cluster.
func (n *Node) openControl(ctx context.Context) error {
	timeout := time.Duration(cmp.Or(n.dir.Identity().HeartbeatMS, n.cfg.Bootstrap.HeartbeatTimeout.Milliseconds())) * time.Millisecond
	if n.cfg.Network != nil {
		var err error
		n.peers, err = openPeers(peersConfig{
			network: n.cfg.Network, dir: n.dir, start: n.start, hints: n.owners.hints, timeout: timeout, clock: n.cfg.Clock,
			changed: n.onMembersChanged, stalled: n.isStalled, load: n.load, rpc: n.rpc, events: &n.cfg.Events,
			newerEpoch: n.onNewerEpoch, log: n.cfg.Log, faults: n.cfg.faults,
		})
		if err != nil {
			return err
		}
	}
	bootstraps := n.cfg.Network.formsAlone() && n.dir.Identity().Joining == ""
	if n.dir.Identity().ClusterID == "" && !bootstraps {
		a, err := n.bootstrap(ctx)
		if err != nil {
			return err
		}
		bootstraps = a.form
		if !bootstraps {
			timeout = time.Duration(a.heartbeatMS) * time.Millisecond
			if err := n.peers.setTimeout(timeout); err != nil {
				return err
			}
		}
	}
	err := n.startControl(ctx, timeout, bootstraps)
	if errors.Is(err, ErrDiverged) {
		if err = n.leaveControlGroup(err.Error()); err == nil {
			err = n.startControl(ctx, timeout, false)
		}
	}
	return err
}

func (n *Node) startControl(ctx context.Context, timeout time.Duration, bootstraps bool) error {
	if err := n.rejoin(ctx); err != nil {
		return err
	}
	seed, err := n.loadSeed(ctx, bootstraps)
	if err != nil {
		return err
	}
	me := table.ControlReplica(n.dir)
	transport, err := n.peers.transport(wire.ControlGroup, me)
	if err != nil {
		return err
	}
	watched, stop := n.peers.watchMembership(ctx)
	cfg := control.Config{
		Dir: n.dir, FS: n.cfg.FS, Store: n.cfg.Control, Me: me, Transport: transport, Timeout: timeout, Bootstrap: bootstraps,
		Shards: n.cfg.Bootstrap.Shards, FeatureLevel: n.cfg.FeatureLevel, Changed: n.onTableChanged,
		IDSecret: seed.IDSecret, MetadataRevision: seed.Metadata.Revision,
		Log: n.cfg.Log, Fatal: n.cfg.Fatal,
		Diverged: func(err error) { n.fail(fmt.Errorf("cluster: control group: %w; restart the node to repair it", err)) },
	}
	if n.peers != nil {
		cfg.Zone = n.cfg.Network.Zone
		cfg.HasLivePeer = n.peers.hasLivePeer
		cfg.DescribeWait = n.peers.describeWait
	}
	n.control, err = control.Open(watched, cfg)
	if unknown := stop(); err != nil && unknown != nil {
		return unknown
	}
	if err == nil && n.peers == nil {
		err = n.control.RaiseLevelStandalone(n.Name(), n.cfg.FeatureLevel)
	}
	if err == nil && n.dir.Identity().Seeding {
		err = n.installSeed(seed)
	}
	return err
}

func (n *Node) onMembersChanged() {
	if b := n.rpc.bootstrap.Load(); b != nil {
		b.notify()
	}
	if d := n.controllers.Load(); d != nil {
		d.rebalancer.Wake()
	}
	n.owners.notifier.notifyAll()
}

func (n *Node) onTableChanged() {
	if d := n.controllers.Load(); d != nil {
		d.replicas.notify()
		d.rebalancer.Wake()
	}
}

var (
	// ErrNameTaken means that another live node has this node's name.
	ErrNameTaken = errors.New("cluster: node name is already in use")
	// ErrClosed means that the node is closed or closing.
	ErrClosed = errors.New("cluster: node is closed")
)

const (
	// startBits is the width of the start number in a start ID: enough for one restart per second
	// for eight years. The 35 bits above it hold the control replica number.
	startBits = 28
)

// StartID identifies this run of this node. It is unique in the history of the cluster and
// increases with each restart of a data directory. The top bit is zero.
//
// It combines the node's control replica number, which is assigned once per data directory, with
// the directory's start number.
func (n *Node) StartID() uint64 {
	return table.ControlReplica(n.dir).Number<<startBits | n.start
}

// StartEnded reports whether the process with the given StartID has exited. It returns true if that
// node has restarted, was removed, or has rejoined with another data directory. It also returns
// true if gossip has reported the node down for 30 s. Gossip can be wrong, so callers should not
// ask about a node they are still connected to.
//
// StartEnded returns false for a node that joined too recently to be in the local table.
func (n *Node) StartEnded(id uint64) bool {
	control, start := id>>startBits, id&(1<<startBits-1)
	if control == table.ControlReplica(n.dir).Number {
		return start < n.start
	}
	t := n.control.Table()
	node, directory, ok := t.NodeByControlReplica(control)
	if !ok {
		return control < t.NextReplica // assigned to a node that has been removed
	}
	if n.peers == nil {
		return false
	}
	return n.peers.members.StartEnded(node, directory, start, time.Now())
}
