package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/setaside"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/termhistory"
	"github.com/holdfast-dev/holdfast/placement"
)

// This file replaces replicas that have diverged from their groups. RECOVERY.md has the design.

// ErrDiverged means that a replica's data differs from that of the rest of its group.
var ErrDiverged = termhistory.ErrDiverged

// markDiverged schedules an open replica for setAsideDiverged. err must wrap ErrDiverged. It does not
// block.
func (m *replicaManager) markDiverged(shard placement.ShardID, number uint64, err error) {
	m.replicas.markFailed(shard, number, err)
	m.notify()
}

// setAsideDiverged closes a diverged replica and copies its data. Only then is the replica reported
// as lost, which lets the rebalancer replace it.
func (m *replicaManager) setAsideDiverged(t *table.Table, shard placement.ShardID, f failedReplica) error {
	g := m.replicas.get(shard)
	if g != nil && g.ID().Number != f.number { // the replica was replaced just as it was marked
		m.replicas.forgetFailure(shard, 0)
		return nil
	}
	if g != nil {
		m.replicas.groups[shard].Store(nil)
		g.Close()
	}
	if err := m.keepCopy(t, shard, f.number, f.err.Error()); err != nil {
		return err
	}
	m.replicas.markSetAside(shard)
	m.notify() // the table may have dropped the replica already
	return nil
}

// keepIfUnique copies a replica that is about to be deleted if it may hold acknowledged writes that
// its group lacks. That is the case if the table that dropped it belongs to another history.
func (m *replicaManager) keepIfUnique(t *table.Table, shard placement.ShardID, number uint64) error {
	switch f := m.replicas.failure(shard); {
	case f.number == number && f.setAside:
		return nil
	case m.dir.Identity().Replaces != 0:
		return m.keepCopy(t, shard, number, "the node rejoined a cluster that does not list this replica")
	case shard >= t.NextChild():
		return m.keepCopy(t, shard, number, "the cluster was recovered without this shard")
	case number < t.Shards[shard].Founder:
		return m.keepCopy(t, shard, number, "the shard was recovered without this replica")
	default:
		return nil
	}
}

// keepCopy writes a closed replica's state, and the log entries that follow it, to the set-aside
// directory.
func (m *replicaManager) keepCopy(t *table.Table, shard placement.ShardID, number uint64, reason string) (err error) {
	log, err := m.host.DB.OpenLog(shard, number)
	if err != nil {
		return err
	}
	info := setaside.Info{Shard: shard, Replica: number, Reason: reason}
	_, info.LastIndex = log.Bounds()
	info.Depth, _ = m.host.State.Depth(uint32(shard))
	info.Depth = max(info.Depth, placement.CoverageOf(shard, t.InitialShards).Depth) // if the state was lost
	if info.Applied, _, err = m.host.State.Position(uint32(shard)); err != nil {
		return fmt.Errorf("cluster: shard %d: read applied index: %w", shard, err)
	}
	if info.Applied == 0 && info.LastIndex == 0 {
		return nil
	}
	var state group.Snapshot
	if info.Applied > 0 {
		if state, err = m.host.State.Snapshot(uint32(shard)); err != nil {
			return fmt.Errorf("cluster: shard %d: take a snapshot: %w", shard, err)
		}
		defer func() { err = errors.Join(err, state.Close()) }()
	}
	withoutMetadata := *t
	withoutMetadata.Metadata = table.MetadataSet{}
	path, err := m.setAside.KeepReplica(info, &withoutMetadata, state, log)
	if err != nil {
		return err
	}
	m.log.Error("replica set aside; it may hold acknowledged writes that the cluster lacks; see docs/operations/disaster-recovery.md",
		"shard", shard, "reason", reason, "copy", path)
	return nil
}

// countSetAside updates the number of copies that Status reports, and returns it.
func (m *replicaManager) countSetAside() int {
	names, err := m.setAside.Replicas()
	if err != nil {
		m.log.Warn("failed to count the replicas that were set aside", "error", err)
		return int(m.replicas.setAside.Load())
	}
	m.replicas.setAside.Store(int64(len(names)))
	return len(names)
}

// leaveControlGroup copies the saved cluster table and records that the node must rejoin the
// control group with a new, empty replica. The shard replicas are not affected.
func (n *Node) leaveControlGroup(reason string) error {
	t, err := control.LoadTable(n.dir)
	if err != nil {
		return err
	}
	if t != nil {
		path, err := n.setAsideDir().KeepTable(reason, t)
		if err != nil {
			return err
		}
		n.cfg.Log.Error("cluster table set aside; the node rejoins the control group", "reason", reason, "copy", path)
	}
	return n.dir.BeginRejoin(table.ControlReplica(n.dir).Number)
}

// rejoin replaces the node's control replica, if leaveControlGroup has asked for that and the
// cluster has not yet assigned a new one. It can be repeated after a crash at any point.
func (n *Node) rejoin(ctx context.Context) error {
	if n.dir.Identity().Replaces != table.ControlReplica(n.dir).Number {
		return nil
	}
	if n.peers == nil {
		return errors.New("cluster: rejoin the control group: the cluster has other nodes: a network is needed")
	}
	if err := control.Erase(n.dir, n.cfg.FS, n.cfg.Control); err != nil {
		return err
	}
	_, err := n.bootstrap(ctx)
	return err
}

func (n *Node) setAsideDir() *setaside.Dir {
	return setaside.New(n.cfg.FS, n.dir.Join(setaside.Name), n.space)
}

// stopServing runs when a started node has failed. It stops all replicas, so that the node answers
// nothing from its own data even if the caller ignores Events.Failed.
func (n *Node) stopServing() {
	n.abortReplicas()
	n.cfg.Events.Failed(context.Cause(n.failed))
}
