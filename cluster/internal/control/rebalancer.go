package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// Rounds run every activeInterval while shards are moving, and every idleInterval otherwise.
	activeInterval = 250 * time.Millisecond
	idleInterval   = 5 * time.Second
	// MaxConcurrentRPCs limits the fan-out of requests to other nodes.
	MaxConcurrentRPCs = 16
)

// NodeClient gives the rebalancer access to all nodes, including the local one.
type NodeClient interface {
	// IsAlive reports whether gossip sees a node with the given data directory.
	IsAlive(directory replica.DirectoryID) bool
	// Report fetches a node's report for a round.
	Report(ctx context.Context, node string, at group.RebalanceRound) (NodeReport, error)
	// Change asks a shard's owner to execute a step. After an error the outcome is unknown.
	Change(ctx context.Context, owner string, c group.MembershipChange) error
}

// RebalancerConfig configures a Rebalancer.
type RebalancerConfig struct {
	Group       *Group
	Nodes       NodeClient
	Node        string        // name of the local node
	GracePeriod time.Duration // how long a node must be down before it is replaced
	IgnoreLoad  bool          // choose preferred owners by their number of shards alone
	Standalone  bool          // there can be no other nodes, so rounds run only while shards are being split
	// Stepped is called with the result of each shard step.
	Stepped func(shard placement.ShardID, step placement.StepKind, err error)
	Log     *slog.Logger
	Faults  fault.Set
}

// Rebalancer changes the control group and the shards' Raft groups to match the cluster table. In
// each round it makes at most one change per group. It is active only on the control leader. All
// its durable state is in the table, so a new control leader can take over at any time.
type Rebalancer struct {
	// Immutable.
	cfg          RebalancerConfig
	group        *Group
	log          *slog.Logger
	idleInterval time.Duration // at least the heartbeat timeout
	wake         chan struct{} // capacity 1
	cancel       context.CancelFunc
	running      sync.WaitGroup

	// Used only by the run goroutine.
	state       rebalancerTermState
	progressLog *progressLogger

	progress atomic.Pointer[RebalanceProgress] // as of the last round
}

// StartRebalancer starts a Rebalancer, which runs until Close.
func StartRebalancer(cfg RebalancerConfig) *Rebalancer {
	heartbeat := time.Duration(cfg.Group.Table().HeartbeatMS) * time.Millisecond
	rb := &Rebalancer{cfg: cfg, group: cfg.Group, log: cfg.Log, idleInterval: max(idleInterval, heartbeat), wake: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	rb.cancel = cancel
	rb.running.Go(func() { rb.run(ctx) })
	return rb
}

// Close stops the rebalancer and waits for it to exit.
func (rb *Rebalancer) Close() {
	rb.cancel()
	rb.running.Wait()
}

// Wake triggers a round. It does not block.
func (rb *Rebalancer) Wake() {
	select {
	case rb.wake <- struct{}{}:
	default:
	}
}

// Progress returns the result of the last round.
func (rb *Rebalancer) Progress() RebalanceProgress {
	if m := rb.progress.Load(); m != nil {
		return *m
	}
	return RebalanceProgress{}
}

func (rb *Rebalancer) run(ctx context.Context) {
	for ctx.Err() == nil {
		if rb.idle() {
			rb.progress.Store(&RebalanceProgress{})
			select {
			case <-rb.wake:
			case <-ctx.Done():
			}
			continue
		}
		if rb.group.raft.State() != raft.Leader {
			rb.progress.Store(&RebalanceProgress{})
			select {
			case <-rb.group.raft.LeaderCh():
			case <-ctx.Done():
			}
			continue
		}
		// Apply the commands of earlier leaders first.
		term := rb.group.raft.CurrentTerm()
		if err := rb.group.barrier(); err != nil {
			rb.pause(ctx, activeInterval)
			continue
		}
		rb.lead(ctx, term)
	}
}

func (rb *Rebalancer) idle() bool { return rb.cfg.Standalone && !rb.group.Table().Growing() }

// lead runs rounds as long as this node is the leader of term.
func (rb *Rebalancer) lead(ctx context.Context, term uint64) {
	rb.state = newLeaderState(term)
	rb.state.load = newLoadBalancer(len(rb.group.Table().Shards), time.Now())
	rb.progressLog = newProgressLogger(rb.log)
	for ctx.Err() == nil && rb.isLeader() && !rb.idle() {
		progress, err := rb.reconcile(ctx)
		if ctx.Err() == nil {
			rb.progressLog.logError(err, time.Now())
		}
		progress.Leading, progress.Busy = true, rb.state.load.busy
		progress.Settled = progress.Settled && err == nil
		rb.progressLog.logProgress(progress, time.Now())
		rb.progress.Store(&progress)
		if progress.Settled {
			rb.pause(ctx, rb.idleInterval)
		} else {
			rb.pause(ctx, activeInterval)
		}
		rb.state.round.Number++
	}
}

// isLeader reports whether this node is still the leader of the term in which the round began.
func (rb *Rebalancer) isLeader() bool {
	return rb.group.raft.State() == raft.Leader && rb.group.raft.CurrentTerm() == rb.state.round.Term
}

// verifyLeader proves that, at some point during the call, this node was still the leader of the
// term in which the round began.
func (rb *Rebalancer) verifyLeader() error {
	if err := rb.group.barrier(); err != nil {
		return fmt.Errorf("cluster: verify control group leadership: %w", err)
	}
	if !rb.isLeader() {
		return ErrNoLeader
	}
	return nil
}

// ErrNoLeader means that this node knows no control leader.
var ErrNoLeader = errors.New("cluster: control group leader unknown")

func (rb *Rebalancer) pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-rb.wake:
	case <-ctx.Done():
	}
}

// reconcile runs one round.
func (rb *Rebalancer) reconcile(ctx context.Context) (RebalanceProgress, error) {
	// A node counts as alive only if gossip and the table agree on its data directory ID.
	rb.state.updateLiveness(rb.group.Table(), func(name string, node table.Node) bool {
		directory, err := replica.ParseDirectoryID(node.DirectoryID)
		return name == rb.cfg.Node || err == nil && rb.cfg.Nodes.IsAlive(directory)
	}, time.Now())
	if err := rb.updateNodeStates(); err != nil {
		return RebalanceProgress{}, err
	}
	kind, err := rb.stepControl(ctx)
	if err != nil {
		return RebalanceProgress{}, err
	}
	if err := rb.updatePlacement(); err != nil {
		return RebalanceProgress{}, err
	}
	rb.collectReports(ctx)
	if err := rb.raiseFeatureLevel(); err != nil {
		return RebalanceProgress{}, err
	}
	recorded, err := rb.recordSplit()
	if err != nil {
		return RebalanceProgress{}, err
	}
	progress, err := rb.stepShards(ctx)
	progress.Settled = progress.Settled && kind == placement.StepNone && err == nil && !recorded
	err = errors.Join(err, rb.balanceLoad(&progress))
	return progress, err
}

func (rb *Rebalancer) updateNodeStates() error {
	t := rb.group.Table()
	for _, m := range planNodeStates(t, rb.state.alive, rb.state.downSince, time.Now(), rb.cfg.GracePeriod) {
		rb.log.Info("node state changed", "node", m.Node, "from", t.Nodes[m.Node].State, "to", m.State)
		if err := rb.group.propose(table.Command{SetState: &m}); err != nil {
			return err
		}
	}
	return nil
}

// updatePlacement recomputes the wanted placement if the members have changed, or the last of a series of splits
// is done. Doing so after each split would only delay the next one.
func (rb *Rebalancer) updatePlacement() error {
	t := rb.group.Table()
	members := t.Members()
	over := placementInputs{members: fmt.Sprint(members), shards: len(t.Shards)}
	if t.Growing() {
		over.shards = rb.state.placed.shards
	}
	if len(rb.state.load.work) != len(t.Shards) {
		rb.state.load = newLoadBalancer(len(t.Shards), time.Now())
	}
	if len(members) == 0 || over == rb.state.placed {
		return nil
	}
	if wanted := placement.Wanted(len(t.Shards), members, t.Wanted()); len(placeShards(t, wanted).Shards) > 0 {
		c := placeShards(t, rb.state.load.rebalance(wanted, time.Now()))
		rb.log.Info("rebalance started", "nodes", len(members), "shards", len(c.Shards))
		if err := rb.group.propose(table.Command{Place: c}); err != nil {
			return err
		}
	}
	rb.state.placed = over
	if gateways := placement.Gateways(members, rb.group.Table().Wanted()); len(gateways) > 0 && !t.Growing() {
		rb.log.Warn("more nodes than shards: some nodes only forward requests; see 'holdfast shards double'", "nodes", fmt.Sprint(gateways))
	}
	if len(members) == 2 {
		rb.log.Warn("two-node cluster is not fault tolerant: each shard has one voter and is unavailable while that node is down")
	}
	return nil
}

// raiseFeatureLevel raises the cluster's level if all members reported support for a higher one.
func (rb *Rebalancer) raiseFeatureLevel() error {
	t := rb.group.Table()
	c := planFeatureLevel(t, rb.state.levels)
	if c == nil {
		return nil
	}
	if err := rb.group.propose(table.Command{Raise: c}); err != nil {
		return err
	}
	rb.log.Info("feature level raised; nodes can no longer be downgraded", "from", t.FeatureLevel, "to", c.Level)
	return nil
}

func (rb *Rebalancer) collectReports(ctx context.Context) {
	at := rb.state.round
	rb.state.roundReports = newRoundReports()
	var mu sync.Mutex // guards the reports
	var wg sync.WaitGroup
	slots := make(chan struct{}, MaxConcurrentRPCs)
	for name := range rb.group.Table().Nodes {
		if !rb.state.alive[name] {
			continue
		}
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			report, err := rb.cfg.Nodes.Report(ctx, name, at)
			if err != nil {
				rb.log.Debug("failed to fetch shard report", "node", name, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			rb.state.roundReports.add(name, report)
		})
	}
	wg.Wait()
}

// awaitLog gives a responsive member a moment to receive the whole log. That is its last chance to learn that it has left.
func (rb *Rebalancer) awaitLog(ctx context.Context, id raft.ServerID) {
	const patience, interval = 3 * time.Second, 20 * time.Millisecond
	last := rb.group.raft.LastIndex()
	for range patience / interval {
		if healthy, at := rb.group.port.Follower(id); !healthy || at >= last || !retry.Sleep(ctx, interval) {
			return
		}
	}
}

// stepControl makes at most one change to the control group's configuration.
func (rb *Rebalancer) stepControl(ctx context.Context) (placement.StepKind, error) {
	r := rb.group.raft
	replicas := r.Replicas(rb.group.me.ServerID(), func(id raft.ServerID) (bool, uint64) { return rb.group.port.Follower(id) })
	index, committed := rb.group.configuration()
	if !committed {
		return placement.StepWait, nil
	}
	nodes, err := members(rb.group.Table(), replicas)
	if err != nil {
		return placement.StepNone, err
	}
	kind, id := nextStep(nodes, rb.group.me.ServerID())
	switch kind {
	case placement.StepNone, placement.StepWait:
		return kind, rb.removeLeftNodes(nodes)
	case placement.StepTransfer:
		rb.log.Info("transferring control group leadership", "to", id)
		return kind, rb.group.transferLeadership(ctx, id)
	case placement.StepRemove:
		rb.awaitLog(ctx, id)
	default:
	}
	rb.log.Info("changing control group membership", "step", kind, "replica", id)
	if err := r.Change(kind, id, index); err != nil {
		return kind, fmt.Errorf("cluster: control group: %s %s: %w", kind, id, err)
	}
	return kind, nil
}

// removeLeftNodes deletes nodes in state Left from the table once they are out of the control
// group.
func (rb *Rebalancer) removeLeftNodes(nodes []voterCandidate) error {
	for name, node := range rb.group.Table().Nodes {
		present := slices.ContainsFunc(nodes, func(n voterCandidate) bool { return n.name == name && n.present })
		if node.State != table.Left || present {
			continue
		}
		rb.log.Info("node decommissioned", "node", name)
		if err := rb.group.propose(table.Command{Remove: &table.RemoveNode{Node: name, DirectoryID: node.DirectoryID}}); err != nil {
			return err
		}
	}
	return nil
}

// stepShards executes at most one step per shard and waits for all of them.
func (rb *Rebalancer) stepShards(ctx context.Context) (RebalanceProgress, error) {
	t := rb.group.Table()
	wanted := t.Wanted()
	steps := make([]placement.Step, len(t.Shards))
	numbers := make(map[placement.ShardID]uint64) // shards that have a step to run; the value is the new replica's number, or 0
	errs := make([]error, len(t.Shards))
	reported := make([]reportedShard, 0, len(t.Shards))
	ownerless := 0
	for i := range t.Shards {
		id := placement.ShardID(i)
		o, ok := rb.state.owned[id]
		if leader, err := replica.Parse(o.Report.Leader); err == nil && leader.Number < t.Shards[i].Founder {
			o, ok = ShardReport{}, false // the shard has been recovered since this replica became its leader
		}
		if o.Report.Ownership == 0 {
			ownerless++
		}
		if !ok {
			steps[i] = placement.Step{Kind: placement.StepWait}
			continue
		}
		for _, r := range o.Report.Replicas {
			if replica, err := replica.Parse(r.ID); err == nil {
				delete(rb.state.fresh, replica.Number)
			}
		}
		g := rb.state.roundReports.placementGroup(t, o.Report)
		steps[i] = placement.Next(g, wanted[id])
		if o.Report.Ownership != 0 { // only an owner can execute a step
			reported = append(reported, reportedShard{ShardReport: o, group: g, wanted: wanted[id], step: &steps[i]})
		}
	}
	planSplit(t, steps)
	copied := rb.state.copies.schedule(reported, rb.state.alive, time.Now())
	for _, s := range reported {
		number, err := rb.prepareStep(t, s.Report, s.step)
		if errs[s.Report.Shard] = err; err == nil && s.step.Kind >= placement.StepAddNonvoter {
			numbers[s.Report.Shard] = number
		}
	}
	if err := rb.executeSteps(ctx, steps, numbers, errs); err != nil {
		return RebalanceProgress{}, err
	}
	rb.progressLog.logLostShards(steps)
	progress := progressOf(steps)
	progress.Ownerless, progress.Copy = ownerless, copied
	return progress, errors.Join(errs...)
}

// executeSteps runs the steps concurrently. It first verifies leadership, because a leader that was
// deposed before it collected the reports must not send steps.
func (rb *Rebalancer) executeSteps(ctx context.Context, steps []placement.Step, numbers map[placement.ShardID]uint64, errs []error) error {
	if len(numbers) == 0 {
		return nil
	}
	if err := rb.verifyLeader(); err != nil {
		return err
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, MaxConcurrentRPCs)
	for id, number := range numbers {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			errs[id] = rb.executeStep(ctx, id, rb.state.owned[id], steps[id], number)
			rb.cfg.Stepped(id, steps[id].Kind, errs[id])
		})
	}
	wg.Wait()
	return nil
}

// prepareStep updates the table before a step. It drops replicas that have left the Raft group. If
// the step adds a replica, prepareStep enters that replica in the table and returns its number. The
// target node opens the replica when it sees the new table.
func (rb *Rebalancer) prepareStep(t *table.Table, r group.MembershipReport, step *placement.Step) (number uint64, err error) {
	if r.Busy {
		return 0, nil
	}
	shard := t.Shards[r.Shard]
	if rb.cfg.Faults.Has(fault.DeleteReplicaEarly) {
		r.Replicas = slices.DeleteFunc(slices.Clone(r.Replicas), func(have raftlib.ReplicaReport) bool {
			id, err := replica.Parse(have.ID)
			return err == nil && !slices.Contains(shard.Wanted, id.Node)
		})
	}
	drops, waiting, err := rb.state.diffReplicas(shard, r, *step, t.DirectoryGone)
	if err != nil {
		return 0, err
	}
	for _, number := range drops {
		if err := rb.group.propose(table.Command{Drop: &table.DropReplica{Shard: r.Shard, Number: number}}); err != nil {
			return 0, err
		}
	}
	if step.Kind != placement.StepAddNonvoter {
		return 0, nil
	}
	if waiting > 0 {
		return waiting, nil
	}
	return rb.allocateReplica(t, r.Shard, step)
}

// allocateReplica adds a replica to the table and returns its number. If the node is no longer
// eligible, it changes step to StepWait.
func (rb *Rebalancer) allocateReplica(t *table.Table, shard placement.ShardID, step *placement.Step) (uint64, error) {
	node := string(step.Node)
	if t.Nodes[node].State != table.In {
		*step = placement.Step{Kind: placement.StepWait}
		return 0, nil
	}
	version := rb.group.Table().Shards[shard].Version
	if err := rb.group.propose(table.Command{Add: &table.AddReplica{Shard: shard, Version: version, Node: node}}); err != nil {
		return 0, err
	}
	now := rb.group.Table()
	added, ok := now.Shards[shard].ReplicaOn(node, now.Nodes[node].DirectoryID)
	if !ok {
		*step = placement.Step{Kind: placement.StepWait}
		return 0, nil
	}
	rb.state.fresh[added.Number] = true
	return added.Number, nil
}

func (rb *Rebalancer) executeStep(ctx context.Context, shard placement.ShardID, o ShardReport, step placement.Step, number uint64) error {
	t := rb.group.Table()
	c := group.MembershipChange{
		Shard: shard, Kind: step.Kind, Replica: raft.ServerID(step.Replica),
		Ownership: o.Report.Ownership, Configuration: o.Report.Configuration, Round: rb.state.round,
	}
	if step.Kind == placement.StepSplit {
		c.Child = t.NextChild()
	}
	if step.Kind == placement.StepAddNonvoter {
		id, err := table.Replica{Node: string(step.Node), DirectoryID: t.Nodes[string(step.Node)].DirectoryID, Number: number}.ID()
		if err != nil {
			return err
		}
		c.Replica = id.ServerID()
	}
	rb.log.Debug("rebalance step", "shard", shard, "step", step.Kind, "replica", c.Replica, "owner", o.Node)
	return rb.cfg.Nodes.Change(ctx, o.Node, c)
}
