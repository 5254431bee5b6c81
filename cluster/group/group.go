package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/internal/termhistory"
	"github.com/holdfast-dev/holdfast/placement"
)

// Group is this node's replica of one shard's Raft group.
type Group struct {
	// Immutable after Open.
	shard  placement.ShardID
	me     replica.ID
	raft   *raftlib.Raft
	lead   *leaseAndFollowerView
	fsm    *shardFSM
	events *Events
	load   *overload.Monitor
	log    *slog.Logger

	health    *replicaHealth
	members   *membership
	proposals *proposalPipeline
	changes   *staleChangeGuard
	handovers *handoverManager
	compactor *logCompactor
	election  *electionTimer
	loop      *leaderLoop
	digests   *digestingFSM // wraps fsm
}

// SharedResources holds the resources shared by all groups of a node.
type SharedResources struct {
	DB        *raftlog.DB
	Spool     *spool.Dir
	State     StateMachine
	Space     DiskSpace
	Budget    *InflightBudget
	Rounds    *RoundScheduler
	Snapshots *Snapshotter      // nil disables snapshots
	Elections *ElectionTrigger  // nil leaves election timing to Raft
	Load      *overload.Monitor // nil ignores CPU overload when detecting stalls
	Timeout   time.Duration     // heartbeat timeout
	Events    Events
	Log       *slog.Logger
	Faults    fault.Set

	SnapshotEntries int64 // log entries between snapshots; 0 selects the default

	// Recorded is the number of shards in the cluster table that the node has saved.
	Recorded atomic.Int64
}

// Config identifies a replica and its transport.
type Config struct {
	Shard     placement.ShardID
	Me        replica.ID
	Transport raft.Transport
	// Bootstrap is the initial configuration, used only if the replica has no log and no snapshot.
	// It is empty for a replica that joins an existing group.
	Bootstrap raft.Configuration
	// Inherited means that the replica was in the parent's configuration when the shard was split off. It then
	// votes even while it is empty.
	Inherited bool
	// Campaign makes a replica that a split has just created start an election at once.
	Campaign bool
	// Opened is called before the replica can own the shard. It may be nil.
	Opened func(*Group)
	// Diverged is called if the replica's log turns out to conflict with that of the shard's owner.
	// The replica then follows no leader and should be closed. It may be nil and must not block.
	Diverged func(error)

	wrap func(proposer) proposer // set only by tests
}

// Open starts a replica.
func (h *SharedResources) Open(cfg Config) (*Group, error) {
	store, err := h.DB.OpenLog(cfg.Shard, cfg.Me.Number)
	if err != nil {
		return nil, err
	}
	events := h.Events.WithDefaults()
	g := &Group{
		shard: cfg.Shard, me: cfg.Me, events: &events, load: h.Load, log: h.Log.With("shard", cfg.Shard),
		health: newReplicaHealth(), members: newMembership(cfg.Me.ServerID(), h.Elections.Wake),
	}
	g.proposals = newProposalPipeline(h.Budget, h.Space, h.Rounds, func() bool { return g.members.current().Alone },
		func(batches, batchBytes int, latency time.Duration, err error) {
			events.EntryResolved(cfg.Shard, batches, batchBytes, latency, err)
		})
	snapshots := &snapshotStore{shard: cfg.Shard, log: store, spool: h.Spool, faults: h.Faults}
	g.compactor = newLogCompactor(g, h, snapshots)
	if err := g.prepare(h, snapshots, cfg); err != nil {
		return nil, err
	}
	var logs raft.LogStore = store
	if transport, ok := cfg.Transport.(*raftnet.Transport); ok {
		logs = earlySendingLog{Log: store, transport: transport}
	}
	history, err := termhistory.Open(logs, store, termhistory.Config{
		Committed: g.fsm.position.Load(), Diverged: cfg.Diverged,
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: start shard %d: %w", cfg.Shard, err)
	}
	if transport, ok := cfg.Transport.(*raftnet.Transport); ok {
		transport.CheckHistory(history)
		transport.RelaxVoting(cfg.Inherited, snapshots.founded)
	}
	conf := raftlib.Config(cfg.Me.ServerID(), h.Timeout, 0, g.log)
	g.digests = &digestingFSM{shardFSM: g.fsm}
	g.raft, err = raftlib.Start(conf, g.digests, history, store, snapshots, cfg.Transport)
	if err != nil {
		return nil, fmt.Errorf("cluster: start shard %d: %w", cfg.Shard, err)
	}
	history.Attach(g.raft.Raft)
	if err := g.start(h, cfg); err != nil {
		return nil, err
	}
	return g, nil
}

// earlySendingLog lets a leader's followers store its entries while it stores them itself.
type earlySendingLog struct {
	*raftlog.Log

	transport *raftnet.Transport
}

// StoreLogs implements raft.LogStore.
func (l earlySendingLog) StoreLogs(logs []*raft.Log) error {
	l.transport.SendEarly(logs)
	return l.Log.StoreLogs(logs)
}

// create adds a shard to the state machine, unless it exists. It covers what the saved table gives it.
func (h *SharedResources) create(shard placement.ShardID) error {
	if _, ok := h.State.Depth(uint32(shard)); ok {
		return nil
	}
	return h.State.Create(uint32(shard), h.recordedDepth(shard))
}

func (h *SharedResources) recordedDepth(shard placement.ShardID) int {
	return placement.CoverageOf(shard, int(h.Recorded.Load())).Depth
}

// firstIndex is the index of the snapshot with which the log of a new cluster's shard starts.
const firstIndex = 1

// bootstrap prepares the start of a new group's log, unless the replica has a log or a state.
//
// No log has an entry at index 1, so every other replica gets its first state from a snapshot. One that is
// added after a split must not replay the entries from before it.
func (h *SharedResources) bootstrap(snapshots *snapshotStore, c raft.Configuration) error {
	position, _, err := h.State.Position(uint32(snapshots.shard))
	if err != nil || position > 0 {
		return err
	}
	if isNew, err := raftlib.IsNew(snapshots.log, snapshots); err != nil || !isNew {
		return err
	}
	if err := snapshots.log.SetPendingInstall(raftlog.NewSnapshotMeta(firstIndex, 1, c, firstIndex)); err != nil {
		return err
	}
	return h.State.Apply(uint32(snapshots.shard), nil, firstIndex, nil)
}

// prepare bootstraps a new group, creates the state machine, finishes an interrupted snapshot install,
// and checks that log and state are consistent.
func (g *Group) prepare(h *SharedResources, snapshots *snapshotStore, cfg Config) error {
	err := h.create(g.shard)
	if err == nil && len(cfg.Bootstrap.Servers) > 0 {
		err = h.bootstrap(snapshots, cfg.Bootstrap)
	}
	if err != nil {
		return fmt.Errorf("cluster: start shard %d: %w", g.shard, err)
	}
	position, header, err := h.State.Position(uint32(g.shard))
	if err != nil {
		return fmt.Errorf("cluster: start shard %d: read position of the state: %w", g.shard, err)
	}
	fence, err := decodeFence(header)
	if err != nil {
		return fmt.Errorf("cluster: start shard %d: %w", g.shard, err)
	}
	store := snapshots.log
	snap, err := store.Snapshot()
	if err != nil {
		return fmt.Errorf("cluster: start shard %d: %w", g.shard, err)
	}
	g.fsm = newShardFSM(g.shard, h.State, position, fence, snap, h.Faults)
	g.fsm.callbacks = fsmCallbacks{
		applied: g.proposals.applied, logged: g.compactor.due.add, configured: g.members.update,
		install: g.compactor.install, stopped: g.stopped,
		covered: func(c placement.Coverage) { g.compactor.measure(); g.events.Covered(c) },
		pending: func() bool { return g.fsm.coverage().Depth > h.recordedDepth(g.shard) },
		inherit: func(child placement.ShardID, start raftlog.SnapshotMeta) error {
			return h.inherit(child, g.me.Number, start)
		},
	}
	if report := h.Events.EntryApplied; report != nil {
		g.fsm.callbacks.report = func(e AppliedEntry) { report(g.shard, e) }
	}
	snapshots.fsm = g.fsm
	if err := snapshots.recoverInstall(); err != nil {
		return fmt.Errorf("cluster: start shard %d: %w", g.shard, err)
	}
	if snap, err = store.Snapshot(); err != nil {
		return fmt.Errorf("cluster: start shard %d: %w", g.shard, err)
	}
	first, last := store.Bounds()
	if err := checkConsistency(g.fsm.position.Load(), snap.Index, first, last); err != nil {
		return fmt.Errorf("cluster: start shard %d: %w", g.shard, err)
	}
	g.compactor.newest.Store(snap.Index)
	g.members.newest.Store(raftlib.NewMembership(snap.Configuration(), snap.ConfigurationIndex, g.me.ServerID()))
	g.fsm.meta = snap
	g.events.Covered(g.fsm.coverage())
	return nil
}

func (g *Group) start(h *SharedResources, cfg Config) error {
	g.proposals.raft = g.raft
	if h.Faults.Has(fault.RejectProposals) {
		g.proposals.raft = &rejectingProposer{proposer: g.raft}
	}
	if cfg.wrap != nil {
		g.proposals.raft = cfg.wrap(g.raft)
	}
	g.raft.OnLeader(func() { g.events.LeaderElected(g.shard) })
	transport, _ := cfg.Transport.(*raftnet.Transport)
	if transport != nil {
		transport.Attach(g.raft.Raft)
	}
	g.lead = &leaseAndFollowerView{me: g.me.ServerID(), raft: g.raft, members: g.members, transport: transport}
	g.changes = &staleChangeGuard{owned: g.proposals.ownership, acceptStale: h.Faults.Has(fault.AcceptStaleRound)}
	g.handovers = newHandoverManager(g, transport, h.Timeout)
	g.election = &electionTimer{
		raft: g.raft, members: g.members, health: g.health, opened: time.Now(), timeout: h.Timeout,
		log: g.log, disabled: h.Faults.Has(fault.NoElectionTrigger),
	}
	g.compactor.begin(g.raft, g.lead)
	g.members.update(g.raft.GetConfiguration().Configuration(), g.members.current().Index)
	if g.members.current().Peers {
		g.health.markReady()
	}
	split := cfg.Campaign && g.compactor.snapshots.founded
	if g.members.current().Alone || split {
		if err := g.raft.Campaign(); err != nil {
			g.raft.Close()
			return fmt.Errorf("cluster: start shard %d: %w", g.shard, err)
		}
	}
	if cfg.Opened != nil {
		cfg.Opened(g)
	}
	if g.members.current().Peers {
		h.Elections.Wake() // the trigger cannot see this group until cfg.Opened has registered it
	}
	g.loop = &leaderLoop{
		shard: g.shard, raft: g.raft, health: g.health, members: g.members, proposals: g.proposals, handovers: g.handovers,
		events: g.events, log: g.log, ownBeforeOpen: h.Faults.Has(fault.OwnBeforeOpen), split: split,
	}
	g.loop.start()
	return nil
}

// checkConsistency verifies that the log can bring the state up to date. Entries are synced before
// they are applied, and truncated only after the state is synced. A failed check therefore cannot
// result from a crash; it means that a file was lost or replaced.
func checkConsistency(position, snap, first, last uint64) error {
	const advice = "keep the directory, and see docs/operations/disaster-recovery.md"
	if position < snap {
		return fmt.Errorf("%w: the state ends at entry %d, its snapshot at %d: %s", codec.ErrDataLoss, position, snap, advice)
	}
	if first > 0 && position < first-1 {
		return fmt.Errorf("%w: the state ends at entry %d, the log begins at %d: %s", codec.ErrDataLoss, position, first, advice)
	}
	if position > max(last, snap) {
		return fmt.Errorf("%w: the state ends at entry %d, the log at %d: %s", codec.ErrDataLoss, position, max(last, snap), advice)
	}
	return nil
}

// stopped is called when the state machine cannot apply an entry or a snapshot.
func (g *Group) stopped(index uint64, err error) {
	g.health.fail(err)
	g.log.Error("replica stopped; it no longer applies this shard's writes", "index", index, "error", err)
	g.events.ReplicaStopped(g.shard, err)
	g.proposals.signal()
}

// CloseTimeout is how long a closing replica waits for proposals in flight. A leader whose
// followers acknowledge heartbeats but store no entries would otherwise wait forever.
const CloseTimeout = 2 * time.Second

// Close rejects new proposals, waits up to CloseTimeout for those in flight, and stops the
// replica. Proposals still in flight by then fail with ErrUnknown.
func (g *Group) Close() {
	defer time.AfterFunc(CloseTimeout, g.Abort).Stop()
	g.loop.close()
	g.proposals.watch.Stop()
	g.raft.Close()
	g.digests.close()
}

// Abort interrupts every call that is waiting for the replica. Close must still be called.
func (g *Group) Abort() { g.raft.Abort() }

// ID returns the replica's ID.
func (g *Group) ID() replica.ID { return g.me }

// Shard returns the replica's shard.
func (g *Group) Shard() placement.ShardID { return g.shard }

// WaitReady waits until this replica owns its shard. It fails if the replica stops or ctx is done.
// It waits only if this replica is the group's only voter, and otherwise returns nil immediately.
func (g *Group) WaitReady(ctx context.Context) error {
	if !g.members.current().Alone {
		return nil
	}
	select {
	case <-g.health.ready:
		return g.health.failed()
	case <-ctx.Done():
		return fmt.Errorf("wait for an owner of shard %d: %w", g.shard, context.Cause(ctx))
	}
}

// Propose submits a batch under the given ownership epoch. It calls the done callback exactly once,
// possibly before returning, with nil, ErrRejected or ErrUnknown. The callback must not block.
func (g *Group) Propose(epoch uint64, batch []byte, done func(error)) {
	if err := g.proposals.enqueue(epoch, proposal{batch: batch, done: done}); err != nil {
		done(err)
	}
}

// Ownership returns the current ownership epoch, or ErrNotOwner.
func (g *Group) Ownership() (uint64, error) { return g.proposals.ownership() }

// Confirm returns nil if the lease proves that the epoch was current at some point during the call,
// and ErrNotOwner otherwise. It does not block. It checks the epoch before and after checking the
// lease, because an epoch can end while the Raft term continues.
func (g *Group) Confirm(epoch uint64) error {
	term, err := g.proposals.termOf(epoch)
	if err != nil {
		return err
	}
	if !g.lead.confirmed(term) {
		return ErrNotOwner
	}
	_, err = g.proposals.termOf(epoch)
	return err
}

// Prove is like Confirm, but if there is no lease it proves ownership by committing an empty entry.
// Concurrent calls can share one entry. The done callback runs exactly once and must not block.
func (g *Group) Prove(epoch uint64, done func(error)) {
	err := g.Confirm(epoch)
	if err != nil {
		err = g.proposals.enqueue(epoch, proposal{isProof: true, done: done})
		if err == nil {
			return
		}
	}
	done(err)
}

// Status describes this node's replica of a shard.
type Status struct {
	ReplicationStatus

	Shard placement.ShardID
	// Ownership is the current epoch, or 0 if this node is not the owner.
	Ownership uint64
	Term      uint64
	// State is the Raft state: Follower, Candidate, Leader or Shutdown.
	State string
	// AppliedIndex is the index of the last entry applied to the state. SnapshotIndex is the index
	// of the last entry that the latest snapshot covers.
	AppliedIndex  uint64
	SnapshotIndex uint64
	// DispatchedIndex is the last entry that Raft has queued for the state machine.
	DispatchedIndex uint64
	CommitIndex     uint64
	FirstIndex      uint64 // first log entry; 0 if the log is empty
	LastIndex       uint64 // last log entry; the snapshot index if the log is empty
	InFlightBytes   int
	// Stopped is the error that stopped the replica or kept it from opening. The replica stays
	// stopped until an operator intervenes or the rebalancer replaces it.
	Stopped error
	// Stalled is set while an apply or a restore has made no progress for over two seconds.
	Stalled bool
}

// ReplicationStatus is the owner's view of a shard's replicas. It is zero on other nodes.
type ReplicationStatus struct {
	Wanted  int    // number of replicas that the shard should have; set by the caller of Status
	Healthy int    // responding replicas, including the owner
	Lag     uint64 // entries by which the slowest healthy replica lags
}

// Status returns the replica's status. The fields are not read atomically.
func (g *Group) Status() Status {
	s := Status{
		Shard: g.shard, Term: g.raft.CurrentTerm(), State: g.raft.State().String(), LastIndex: g.raft.LastIndex(),
		AppliedIndex: g.fsm.position.Load(), SnapshotIndex: g.compactor.newest.Load(), Stopped: g.health.failed(),
		Stalled: g.applyStalled(), InFlightBytes: g.proposals.bytes(),
		DispatchedIndex: g.raft.AppliedIndex(), CommitIndex: g.raft.CommitIndex(),
	}
	s.FirstIndex, _ = g.compactor.snapshots.log.Bounds()
	if epoch, err := g.proposals.ownership(); err == nil {
		s.Ownership = epoch
		s.ReplicationStatus = g.lead.replication()
	}
	return s
}

// Failed returns the reason why the replica stopped, or nil.
func (g *Group) Failed() error { return g.health.failed() }

// Stalled reports whether the state machine is stuck or has failed. Raft keeps sending heartbeats
// in both cases, so the transport must suppress the heartbeats to let another replica take over.
// Stalled takes no lock.
func (g *Group) Stalled() bool { return g.health.failed() != nil || g.applyStalled() }

func (g *Group) applyStalled() bool {
	return g.fsm.busy.exceeds(applyStall) && g.fsm.busy.exceeds(applyStall+g.load.Grace())
}

// Leader returns the node that leads the group, as far as this replica knows, or "".
func (g *Group) Leader() string {
	_, id := g.raft.LeaderWithID()
	leader, err := replica.Parse(id)
	if err != nil {
		return ""
	}
	return leader.Node
}

// Owner returns the owner and its epoch as far as this replica knows. The epoch is 0 unless an Open
// entry of the current term has been applied.
func (g *Group) Owner() (node string, epoch uint64) {
	opened := g.fsm.currentFence()
	leader := g.Leader()
	if leader == "" || opened.epoch == 0 || g.raft.CurrentTerm() != opened.term {
		return "", 0
	}
	return leader, opened.epoch
}

// replicaHealth records whether a replica is ready and whether it has stopped.
type replicaHealth struct {
	ready     chan struct{} // closed when the replica first owns the shard, stops, or starts with other voters
	readyOnce sync.Once
	failure   atomic.Pointer[error] // why the replica stopped
}

func newReplicaHealth() *replicaHealth { return &replicaHealth{ready: make(chan struct{})} }

func (h *replicaHealth) markReady() { h.readyOnce.Do(func() { close(h.ready) }) }

func (h *replicaHealth) fail(err error) {
	h.failure.Store(&err)
	h.markReady()
}

func (h *replicaHealth) failed() error {
	if err := h.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// applyStall is how long an apply or a restore may take before the replica counts as stalled.
const applyStall = 2 * time.Second

// stallTimer measures how long the current operation has been running.
type stallTimer struct {
	since atomic.Pointer[time.Time]
}

func (b *stallTimer) begin() {
	now := time.Now()
	b.since.Store(&now)
}

func (b *stallTimer) end() { b.since.Store(nil) }

func (b *stallTimer) exceeds(d time.Duration) bool {
	since := b.since.Load()
	return since != nil && time.Since(*since) > d
}

// Errors of a proposal. Any error that does not match ErrRejected means that the outcome is
// unknown.
var (
	// ErrRejected means that the proposal was not applied and never will be.
	ErrRejected = errors.New("cluster: write rejected")
	// ErrNotOwner means that this node does not own the shard in the given epoch.
	ErrNotOwner = fmt.Errorf("%w: this node does not own the shard", ErrRejected)
	// ErrOverloaded means that a limit on bytes in flight was reached.
	ErrOverloaded = fmt.Errorf("%w: too many bytes in flight", ErrRejected)
	// ErrStorageFull means that free disk space is below the reserve.
	ErrStorageFull = fmt.Errorf("%w: the disk is full", ErrRejected)
	// ErrTooLarge means that the batch exceeds MaxBatchBytes.
	ErrTooLarge = fmt.Errorf("%w: batch too large", ErrRejected)
	// ErrUnknown means that the proposal may have been applied, or may be later. Callers must not
	// report it as a rejection.
	ErrUnknown = errors.New("cluster: outcome unknown")
)
