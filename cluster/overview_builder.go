package cluster

import (
	"cmp"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// overviewBuilder merges the views of all nodes into shard overviews.
type overviewBuilder struct {
	table       *table.Table
	wanted      [][]placement.NodeID
	unreachable map[string]bool // alive in gossip, but did not respond
	reports     map[placement.ShardID]control.ShardReport
	views       map[shardServer]openReplicaReport
	failed      map[table.ReplicaKey]string // why the replica could not be opened
	steps       map[placement.ShardID]control.ShardStep
	loss        lossDetector
	damaged     []table.ReplicaKey // the replicas that have lost their data
}

type shardServer struct {
	shard placement.ShardID
	id    raft.ServerID
}

func newOverviewBuilder(t *table.Table, nodes []NodeOverview, views map[string]*overviewReport) *overviewBuilder {
	c := &overviewBuilder{
		table: t, wanted: t.Wanted(), unreachable: make(map[string]bool), reports: make(map[placement.ShardID]control.ShardReport),
		views: make(map[shardServer]openReplicaReport), failed: make(map[table.ReplicaKey]string),
		steps: make(map[placement.ShardID]control.ShardStep), loss: newLossDetector(t, nil),
	}
	for _, node := range nodes {
		c.unreachable[string(node.Name)] = node.Alive && !node.Responded
		c.loss.emptied[string(node.Name)] = node.Emptied
	}
	for name, view := range views {
		for _, r := range view.Owned {
			next := control.ShardReport{Node: name, Report: r}
			if now, ok := c.reports[r.Shard]; !ok || next.Newer(now) {
				c.reports[r.Shard] = next
			}
		}
		for _, h := range view.Replicas {
			c.views[shardServer{h.Shard, h.ID}] = h
		}
		for _, f := range view.Failed {
			key := table.ReplicaKey{Shard: f.Shard, Number: f.Number}
			c.failed[key] = f.Reason
			if f.Lost {
				c.damaged = append(c.damaged, key)
			}
		}
		for _, m := range view.Steps {
			c.steps[m.Shard] = m
		}
	}
	return c
}

func (b *overviewBuilder) shard(id placement.ShardID) ShardOverview {
	s := ShardOverview{Shard: id, Wanted: b.wanted[id], Replicas: b.replicas(id)}
	if o := b.reports[id]; o.Report.Ownership > 0 {
		s.Owner, s.Ownership, s.Term = placement.NodeID(o.Node), o.Report.Ownership, b.views[shardServer{id, o.Report.Leader}].Term
	}
	if m, ok := b.steps[id]; ok {
		s.Step = &RebalanceStepOverview{Step: m.Step.String(), Node: m.Node}
	}
	switch {
	case s.Owner != "":
		s.State = ownedCondition(s)
	case b.loss.shardLost(id, b.reports[id].Report.Replicas, b.damaged):
		s.State = ConditionLost
	default:
		s.State = b.ownerlessCondition(s.Replicas)
	}
	return s
}

// replicas lists the replicas in the shard's Raft configuration and any that are only in the table.
// It uses the owner's configuration. If there is no owner, it uses the newest one reported.
func (b *overviewBuilder) replicas(id placement.ShardID) []ReplicaOverview {
	o, known := b.reports[id]
	all := []ReplicaOverview{}
	seen := make(map[raft.ServerID]bool)
	for _, r := range o.Report.Replicas {
		seen[r.ID] = true
		view := b.replica(id, r.ID, o.Report)
		view.Role = RoleNonvoter
		if r.Voter {
			view.Role = RoleVoter
		}
		if o.Report.Ownership > 0 {
			view.Healthy = &r.Healthy
		}
		all = append(all, view)
	}
	for _, r := range b.table.Shards[id].Replicas {
		replica, err := r.ID()
		if err != nil || seen[replica.ServerID()] {
			continue
		}
		view := b.replica(id, replica.ServerID(), o.Report)
		if known {
			view.Role = RoleOutside
		}
		all = append(all, view)
	}
	slices.SortFunc(all, func(a, b ReplicaOverview) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Number, b.Number))
	})
	return all
}

// replica describes a replica as reported by its own node.
func (b *overviewBuilder) replica(shard placement.ShardID, id raft.ServerID, owner group.MembershipReport) ReplicaOverview {
	var view ReplicaOverview
	if parsed, err := replica.Parse(id); err == nil {
		view.Node, view.Number = placement.NodeID(parsed.Node), parsed.Number
	}
	view.Stopped = b.failed[table.ReplicaKey{Shard: shard, Number: view.Number}]
	h, ok := b.views[shardServer{shard, id}]
	if !ok {
		return view
	}
	view.Applied = &h.Applied
	view.Stopped = h.Stopped
	view.Stalled = h.Stalled
	view.Last = h.Last
	if leader, ok := b.views[shardServer{shard, owner.Leader}]; ok && owner.Ownership > 0 {
		lag := max(leader.Committed, h.Applied) - h.Applied
		view.Lag = &lag
	}
	return view
}

func ownedCondition(s ShardOverview) Condition {
	moving := s.Step != nil
	for _, r := range s.Replicas {
		switch {
		case r.Stopped != "", r.Stalled, r.Healthy != nil && !*r.Healthy:
			return ConditionReduced
		case r.Role == RoleOutside, !slices.Contains(s.Wanted, r.Node):
			moving = true
		}
	}
	if moving || len(s.Replicas) < len(s.Wanted) {
		return ConditionMoving
	}
	return ConditionOK
}

// ownerlessCondition classifies a shard that no responding node owns. The condition may be unknown,
// because an unreachable node could be the owner or the missing member of a quorum.
func (b *overviewBuilder) ownerlessCondition(replicas []ReplicaOverview) Condition {
	var voters, available, unreachable int
	configured := false
	for _, r := range replicas {
		if b.unreachable[string(r.Node)] {
			unreachable++
		}
		if r.Role != RoleVoter && r.Role != "" { // without a configuration, any replica may be a voter
			continue
		}
		configured = configured || r.Role == RoleVoter
		voters++
		if r.Applied != nil && r.Stopped == "" {
			available++
		}
	}
	switch {
	case available > voters/2 && (configured || unreachable == 0):
		return ConditionNoOwner
	case unreachable > 0:
		return ConditionUnknown
	default:
		return ConditionNoQuorum
	}
}
