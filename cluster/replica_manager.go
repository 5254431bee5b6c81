package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/setaside"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// replicaManager reconciles the local replicas with the cluster table: it opens replicas assigned
// to this node and deletes dropped ones.
type replicaManager struct {
	// Immutable.
	dir        *datadir.Dir
	host       *group.SharedResources
	replicas   *localReplicaSet
	transport  func(wire.GroupID, replica.ID) (raft.Transport, error)
	beforeDrop func(placement.ShardID, *group.Group) // called before a dropped replica is closed
	table      func() *table.Table                   // returns the latest table
	grow       func(shards int)                      // see OwnerLocator.grow
	setAside   *setaside.Dir
	log        *slog.Logger

	wake    chan struct{} // capacity 1; signaled when the table may have changed
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Used first by Node.Start, and afterwards only by the run goroutine.
	savedIndex    uint64                          // index of the last table saved to disk
	savedRevision uint64                          // revision of the last metadata saved to disk
	empty         [placement.MaxShards]bool       // by shard: cached result of isEmpty
	deleting      [placement.MaxShards]chan error // by shard: receives the result of a deletion in the background
}

func (m *replicaManager) notify() { wake(m.wake) }

// wake signals a channel of capacity 1 without blocking.
func wake(signal chan struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

func (m *replicaManager) start() {
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.running.Go(func() { m.run(ctx) })
}

// close stops the manager and waits for a running reconciliation.
func (m *replicaManager) close() {
	m.cancel()
	m.running.Wait()
}

// reconcileRetryInterval is the delay before a failed reconciliation is retried, since the cause (a
// full disk, say) can go away without a table change.
const reconcileRetryInterval = 5 * time.Second

// minReconcileInterval limits the reconciliation rate. During a rebalance the table changes
// hundreds of times per second, and each reconciliation syncs the whole table to disk.
const minReconcileInterval = 10 * time.Millisecond

func (m *replicaManager) run(ctx context.Context) {
	again := time.NewTimer(reconcileRetryInterval)
	defer again.Stop()
	again.Stop()
	pause := time.NewTimer(minReconcileInterval)
	defer pause.Stop()
	for {
		select {
		case <-m.wake:
		case <-again.C:
		case <-ctx.Done():
			return
		}
		errs, err := m.applyTable(m.table())
		for _, err := range append(errs, err) {
			if err != nil {
				m.log.Error("failed to open or delete replica", "error", err)
				again.Reset(reconcileRetryInterval)
			}
		}
		if m.countSetAside() > 0 {
			again.Reset(max(reconcileRetryInterval, m.host.Timeout)) // notice when an operator deletes the copies
		}
		pause.Reset(minReconcileInterval)
		select {
		case <-pause.C:
		case <-ctx.Done():
			return
		}
	}
}

// applyTable saves the table to disk, and then opens and deletes replicas to match it.
func (m *replicaManager) applyTable(t *table.Table) ([]error, error) {
	if t.Index < m.savedIndex {
		return nil, nil // ignore a table that was restored from an older snapshot
	}
	if t.Metadata.Revision > m.savedRevision {
		if err := control.SaveMetadata(m.dir, t.Metadata); err != nil {
			return nil, err
		}
		m.savedRevision = t.Metadata.Revision
	}
	if t.Index > m.savedIndex {
		if err := control.SaveTable(m.dir, t); err != nil {
			return nil, err
		}
		m.savedIndex = t.Index
	}
	m.host.Recorded.Store(int64(len(t.Shards)))
	m.grow(len(t.Shards))
	errs := m.reconcile(t)
	if m.dir.Identity().Replaces != 0 && !slices.ContainsFunc(errs, isTemporary) {
		return errs, m.dir.EndRejoin()
	}
	return errs, nil
}

// isTemporary reports whether err is a failure to reconcile a shard that a retry may overcome.
func isTemporary(err error) bool {
	return err != nil && !errors.Is(err, codec.ErrDataLoss) && !errors.Is(err, codec.ErrCorrupt) && !errors.Is(err, codec.ErrUnknownVersion)
}

func (m *replicaManager) listed(shard table.Shard) (table.Replica, bool) {
	return shard.ReplicaOn(m.dir.Name(), m.dir.ID().String())
}

// assigned returns the replica that this node should run. A shard that the table lacks runs wherever its parent
// does and has split.
func (m *replicaManager) assigned(t *table.Table, shard placement.ShardID) (table.Replica, bool) {
	if shard < t.NextChild() {
		return m.listed(t.Shards[shard])
	}
	parent := placement.Parent(shard)
	if depth, _ := m.host.State.Depth(uint32(parent)); depth < placement.CoverageOf(shard, 0).Depth {
		return table.Replica{}, false
	}
	return m.assigned(t, parent)
}

// coveredBy returns the ancestor of a shard whose local replica still has the shard's objects, if there is one.
func (m *replicaManager) coveredBy(shard placement.ShardID) (ancestor placement.ShardID, ok bool) {
	for ancestor = shard; ancestor > 0; {
		ancestor = placement.Parent(ancestor)
		depth, ok := m.host.State.Depth(uint32(ancestor))
		if ok && (placement.Coverage{Shard: ancestor, Depth: depth}).Overlaps(placement.CoverageOf(shard, 0)) {
			return ancestor, true
		}
	}
	return 0, false
}

// reconcile reconciles all shards and returns the errors indexed by shard. The shards of one generation are
// reconciled concurrently, after their parents.
func (m *replicaManager) reconcile(t *table.Table) []error {
	shards := len(t.Shards)
	for shard := range placement.ShardID(placement.MaxShards) {
		if depth, ok := m.host.State.Depth(uint32(shard)); ok {
			shards = max(shards, placement.Coverage{Shard: shard, Depth: depth}.Shards())
		}
	}
	errs := make([]error, shards)
	for first, end := 0, t.InitialShards; first < shards; first, end = end, 2*max(end, 1) {
		var wg sync.WaitGroup
		for i := first; i < min(end, shards); i++ {
			if work := m.plan(t, placement.ShardID(i)); work != nil {
				wg.Go(func() { errs[i] = work() })
			}
		}
		wg.Wait()
	}
	for i, err := range errs {
		if id := placement.ShardID(i); err != nil && !isTemporary(err) && !m.replicas.failure(id).needsCopy() {
			want, _ := m.assigned(t, id)
			m.replicas.markFailed(id, want.Number, err)
		}
	}
	return errs
}

// plan returns the work that a shard needs, or nil.
func (m *replicaManager) plan(t *table.Table, shard placement.ShardID) func() error {
	if result := m.deleting[shard]; result != nil {
		if len(result) == 0 {
			return nil
		}
		m.deleting[shard] = nil
		if err := <-result; err != nil {
			return func() error { return err }
		}
	}
	if _, covered := m.coveredBy(shard); covered {
		m.empty[shard] = false // a split may create its log
		return nil
	}
	want, wanted := m.assigned(t, shard)
	g, failed := m.replicas.get(shard), m.replicas.failure(shard)
	switch {
	case failed.needsCopy():
		return func() error { return m.setAsideDiverged(t, shard, failed) }
	case wanted && g != nil && g.ID().Number == want.Number,
		wanted && failed.number == want.Number,
		!wanted && g == nil && m.isEmpty(shard):
		return nil
	}
	m.empty[shard] = false
	work := func() error {
		return codec.RecoverCorrupt(m.dir.Join(datadir.LogDir), func() error { return m.reconcileShard(t, shard, g) })
	}
	if started, rejoining := m.cancel != nil, m.dir.Identity().Replaces != 0; wanted || !started || rejoining {
		return work
	}
	// Deleting a large replica takes long, and must not delay the opening of a shard that has just been split off.
	result := make(chan error, 1)
	m.deleting[shard] = result
	m.running.Go(func() {
		result <- work()
		m.notify()
	})
	return nil
}

// isEmpty reports whether the node has no log for a shard. Only reconcileShard can create a log for a shard
// that is not covered, so a true result is cached until reconcileShard runs again.
func (m *replicaManager) isEmpty(shard placement.ShardID) bool {
	if !m.empty[shard] {
		numbers, err := m.host.DB.Replicas(shard)
		m.empty[shard] = err == nil && len(numbers) == 0 && !m.isReserved(shard)
	}
	return m.empty[shard]
}

// isReserved reports whether the state machine has the shard, but no data of it. A replica that has not heard
// from its group leaves nothing else behind, and neither may an interrupted deletion.
func (m *replicaManager) isReserved(shard placement.ShardID) bool {
	if _, ok := m.host.State.Depth(uint32(shard)); !ok {
		return false
	}
	position, _, err := m.host.State.Position(uint32(shard))
	return err == nil && position == 0
}

// reconcileShard closes g, deletes the data of unwanted replicas, and opens the wanted replica.
func (m *replicaManager) reconcileShard(t *table.Table, shard placement.ShardID, g *group.Group) error {
	want, wanted := m.assigned(t, shard)
	s := table.Shard{Inherited: t.NextReplica}
	if shard < t.NextChild() {
		s = t.Shards[shard]
	}
	if g != nil {
		m.beforeDrop(shard, g)
		m.replicas.groups[shard].Store(nil)
		g.Close()
		m.log.Debug("replica closed, deleting its data", "shard", shard, "replica", g.ID().ServerID())
	}
	if wanted && want.Number == s.Founder && s.Recoveries > 0 {
		if err := m.recoverShard(t, shard, want); err != nil {
			return err
		}
	}
	if err := m.deleteStale(t, shard, want.Number); err != nil {
		return err
	}
	m.replicas.forgetFailure(shard, want.Number)
	if !wanted {
		return nil
	}
	// Numbers only grow, so a replica is older than the node's control replica only after a rejoin
	// or a recovery.
	// If its data is gone, the node deleted it in the history that it has discarded. An empty
	// replica in its place would break the promises of the old one, or bootstrap the shard again.
	if want.Number < table.ControlReplica(m.dir).Number && m.isEmpty(shard) {
		return fmt.Errorf("%w: shard %d: the node deleted replica %d before it rejoined", codec.ErrDataLoss, shard, want.Number)
	}
	return m.open(shard, s, want)
}

// deleteStale deletes the data of the shard's local replicas, except the one with the given number.
//
// The state is deleted before the log. A crash in between leaves only a log, which the next start
// deletes. In the opposite order, the next replica could mistake leftover state for its own.
//
// So if a shard has state but no log, the log was lost. That state may hold the last copy of
// acknowledged writes. It is kept until the replica has failed to open in this process and the
// rebalancer has dropped it from the table. The rebalancer does that only if the shard's other
// replicas form an intact quorum.
func (m *replicaManager) deleteStale(t *table.Table, shard placement.ShardID, keep uint64) error {
	numbers, err := m.host.DB.Replicas(shard)
	if err != nil {
		return err
	}
	if !slices.Contains(numbers, keep) {
		if len(numbers) > 0 {
			if err := m.keepIfUnique(t, shard, slices.Max(numbers)); err != nil {
				return err
			}
		}
		if err := m.clearState(shard, keep, len(numbers) > 0); err != nil {
			return err
		}
	}
	for _, number := range numbers {
		if number == keep {
			continue
		}
		if err := m.host.DB.Drop(shard, number); err != nil {
			return err
		}
	}
	return nil
}

// clearState deletes the state that an unwanted replica of the shard left behind.
func (m *replicaManager) clearState(shard placement.ShardID, keep uint64, hasLog bool) error {
	position, _, err := m.host.State.Position(uint32(shard))
	if err != nil {
		return fmt.Errorf("cluster: shard %d: read applied index: %w", shard, err)
	}
	if _, ok := m.host.State.Depth(uint32(shard)); position == 0 && !ok {
		return nil
	}
	if failed := m.replicas.failure(shard).number; position > 0 && !hasLog && (failed == 0 || failed == keep) {
		return fmt.Errorf("%w: shard %d: the state ends at entry %d and there is no log: "+
			"keep the directory, and see docs/operations/disaster-recovery.md",
			codec.ErrDataLoss, shard, position)
	}
	if err := m.host.State.Clear(uint32(shard)); err != nil {
		return fmt.Errorf("cluster: shard %d: delete state: %w", shard, err)
	}
	return nil
}

// open starts a replica. The shard's very first replica bootstraps the Raft group as its only
// voter. Any other replica starts with what a split gave it, or empty.
func (m *replicaManager) open(shard placement.ShardID, s table.Shard, want table.Replica) error {
	me, err := want.ID()
	if err != nil {
		return err
	}
	transport, err := m.transport(wire.ShardGroup(shard), me)
	if err != nil {
		return err
	}
	cfg := group.Config{Shard: shard, Me: me, Transport: transport, Inherited: want.Number < s.Inherited}
	cfg.Opened = func(g *group.Group) { m.replicas.add(shard, g) }
	if cfg.Inherited {
		parent := m.replicas.get(placement.Parent(shard))
		cfg.Campaign = parent != nil && parent.Leader() == me.Node
	}
	cfg.Diverged = func(err error) { m.markDiverged(shard, want.Number, err) }
	if want.Number == s.Founder {
		cfg.Bootstrap = me.Configuration()
	}
	_, err = m.host.Open(cfg)
	if port, ok := transport.(*raftnet.Transport); ok && err != nil {
		port.Close() //nolint:errcheck // it never returns an error
	}
	return err
}
