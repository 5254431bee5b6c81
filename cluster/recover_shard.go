package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// Recoverable reports whether the shard has no quorum, which RecoverShard requires.
func (s ShardOverview) Recoverable() bool {
	return s.State == ConditionNoQuorum || s.State == ConditionLost
}

// BestReplica returns the reachable replica with the most complete log. ok is false if no reachable
// replica has data, or if the shard has an owner.
func (s ShardOverview) BestReplica() (best ReplicaOverview, ok bool) {
	for _, r := range s.Replicas {
		if r.Last != nil && r.Last.Index > 0 && r.Stopped == "" && (!ok || r.Last.Newer(*best.Last)) {
			best, ok = r, true
		}
	}
	return best, ok
}

// RecoveryError means that RecoverShard was rejected and has changed nothing.
type RecoveryError struct {
	Shard  placement.ShardID
	Reason string // human-readable
}

func (e *RecoveryError) Error() string {
	return fmt.Sprintf("cluster: recover shard %d: rejected: %s", e.Shard, e.Reason)
}

// RecoverShard restarts a shard that has no quorum from its best replica, whose number the caller
// must pass as source. If no replica is left, source must be 0, and the shard restarts empty.
// Acknowledged writes that the source lacks are lost. The nodes of the other replicas must not be
// running out of reach, or they would keep serving the shard.
//
// Recover shards in ascending order, because a shard's data may still be in its parent. Recovering a shard that is
// being split adds the child to the cluster, which may need a recovery too, and ends the growth.
//
// RecoverShard needs a control leader, and returns before the shard has an owner. After an error
// other than a *RecoveryError, the outcome is unknown.
func (n *Node) RecoverShard(ctx context.Context, shard placement.ShardID, source uint64) error {
	t := n.control.Table()
	if int64(shard) >= int64(len(t.Shards)) {
		return &RecoveryError{shard, fmt.Sprintf("the cluster has %d shards", len(t.Shards))}
	}
	o := n.Overview(ctx)
	s := o.Shards[shard]
	req := table.RecoverShard{Shard: shard, Recoveries: t.Shards[shard].Recoveries, Node: n.Name(), Shards: o.knownShards}
	if best, ok := s.BestReplica(); ok {
		req.Node, req.Source = string(best.Node), best.Number
	}
	switch {
	case !s.Recoverable():
		return &RecoveryError{shard, fmt.Sprintf("its state is %s, not %s or %s", s.State, ConditionNoQuorum, ConditionLost)}
	case req.Source != source:
		return &RecoveryError{shard, fmt.Sprintf("its best replica is number %d, not %d", req.Source, source)}
	}
	resp, err := n.callLeader(ctx, peerRequest{Recover: &req}, func() control.Response { return n.control.RecoverShard(req) })
	if err != nil {
		return fmt.Errorf("cluster: recover shard %d: %w", shard, err)
	}
	if resp.Rejected != "" {
		return &RecoveryError{shard, resp.Rejected}
	}
	return nil
}

// recoverShard prepares the data of a recovered shard's founder, unless that is already done.
func (m *replicaManager) recoverShard(t *table.Table, shard placement.ShardID, founder table.Replica) error {
	me, err := founder.ID()
	if err != nil {
		return err
	}
	numbers, err := m.host.DB.Replicas(shard)
	if err != nil {
		return err
	}
	s := t.Shards[shard]
	switch {
	case slices.Contains(numbers, me.Number): // finished or interrupted
	case s.Source == 0:
		if err := m.deleteStale(t, shard, me.Number); err != nil {
			return err
		}
		m.log.Warn("recovering shard without data", "shard", shard)
	case slices.Contains(numbers, s.Source):
		m.log.Warn("recovering shard from the local replica", "shard", shard)
	default:
		return fmt.Errorf("%w: recover shard %d: replica %d has no log", codec.ErrDataLoss, shard, s.Source)
	}
	return m.host.Recover(shard, s.Source, me, s.RecoveryIndex(), func(child placement.ShardID) (c raft.Configuration) {
		for _, r := range t.Shards[child].Replicas {
			if id, err := r.ID(); err == nil {
				c.Servers = append(c.Servers, id.Configuration().Servers...)
			}
		}
		return c
	})
}
