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
	setAside   *setaside.Dir
	log        *slog.Logger

	wake    chan struct{} // capacity 1; signaled when the table may have changed
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Used first by Node.Start, and afterwards only by the run goroutine.
	savedIndex    uint64 // index of the last table saved to disk
	savedRevision uint64 // revision of the last metadata saved to disk
	empty         []bool // by shard: cached result of isEmpty
}

func (m *replicaManager) notify() {
	select {
	case m.wake <- struct{}{}:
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

func (m *replicaManager) assigned(shard table.Shard) (table.Replica, bool) {
	return shard.ReplicaOn(m.dir.Name(), m.dir.ID().String())
}

// reconcile reconciles all shards concurrently and returns the errors indexed by shard.
func (m *replicaManager) reconcile(t *table.Table) []error {
	errs := make([]error, len(t.Shards))
	if m.empty == nil {
		m.empty = make([]bool, len(t.Shards))
	}
	var wg sync.WaitGroup
	for i, shard := range t.Shards {
		id := placement.ShardID(i)
		want, wanted := m.assigned(shard)
		g, failed := m.replicas.get(id), m.replicas.failure(id)
		switch {
		case failed.needsCopy():
			wg.Go(func() { errs[i] = m.setAsideDiverged(t, id, failed) })
			continue
		case wanted && g != nil && g.ID().Number == want.Number,
			wanted && failed.number == want.Number,
			!wanted && g == nil && m.isEmpty(id):
			continue
		}
		m.empty[id] = false
		wg.Go(func() {
			errs[i] = codec.RecoverCorrupt(m.dir.Join(datadir.LogDir), func() error {
				return m.reconcileShard(t, id, g)
			})
		})
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil && !isTemporary(err) && !m.replicas.failure(placement.ShardID(i)).needsCopy() {
			want, _ := m.assigned(t.Shards[i])
			m.replicas.markFailed(placement.ShardID(i), want.Number, err)
		}
	}
	return errs
}

// isEmpty reports whether the node has no log for a shard. Only reconcileShard can create a log, so
// a true result is cached until reconcileShard runs again.
func (m *replicaManager) isEmpty(shard placement.ShardID) bool {
	if !m.empty[shard] {
		numbers, err := m.host.DB.Replicas(shard)
		m.empty[shard] = err == nil && len(numbers) == 0
	}
	return m.empty[shard]
}

// reconcileShard closes g, deletes the data of unwanted replicas, and opens the wanted replica.
func (m *replicaManager) reconcileShard(t *table.Table, shard placement.ShardID, g *group.Group) error {
	want, wanted := m.assigned(t.Shards[shard])
	if g != nil {
		m.beforeDrop(shard, g)
		m.replicas.groups[shard].Store(nil)
		g.Close()
		m.log.Debug("replica closed, deleting its data", "shard", shard, "replica", g.ID().ServerID())
	}
	if s := t.Shards[shard]; want.Number == s.Founder && s.Recoveries > 0 {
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
	return m.open(shard, want, want.Number == t.Shards[shard].Founder)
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
	if position == 0 {
		return nil
	}
	if failed := m.replicas.failure(shard).number; !hasLog && (failed == 0 || failed == keep) {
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
// voter. Any other replica starts empty and waits for the leader.
func (m *replicaManager) open(shard placement.ShardID, want table.Replica, bootstraps bool) error {
	me, err := want.ID()
	if err != nil {
		return err
	}
	transport, err := m.transport(wire.ShardGroup(shard), me)
	if err != nil {
		return err
	}
	cfg := group.Config{Shard: shard, Me: me, Transport: transport, Opened: m.replicas.groups[shard].Store}
	cfg.Diverged = func(err error) { m.markDiverged(shard, want.Number, err) }
	if bootstraps {
		cfg.Bootstrap = me.Configuration()
	}
	_, err = m.host.Open(cfg)
	if port, ok := transport.(*raftnet.Transport); ok && err != nil {
		port.Close() //nolint:errcheck // it never returns an error
	}
	return err
}
