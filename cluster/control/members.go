package control

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// stepControl makes at most one change to the control group's configuration.
func (rb *Rebalancer) stepControl(ctx context.Context) (placement.StepKind, error) {
	r := rb.group.raft
	replicas := r.Replicas(rb.group.me.ServerID(), rb.group.port.Follower)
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
	default:
	}
	rb.log.Info("changing control group membership", "step", kind, "replica", id)
	future, err := r.Change(kind, id, index)
	if err != nil {
		return kind, err
	}
	if err := r.Wait(future); err != nil {
		return kind, fmt.Errorf("cluster: control group: %s %s: %w", kind, id, err)
	}
	return kind, nil
}

// removeLeftNodes deletes nodes from the table that have left and are out of the control group.
func (rb *Rebalancer) removeLeftNodes(nodes []member) error {
	for name, node := range rb.group.Table().Nodes {
		present := slices.ContainsFunc(nodes, func(n member) bool { return n.name == name && n.present })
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

// members merges the table's nodes with the control group's configuration.
func members(t *table.Table, replicas []raftlib.ReplicaReport) ([]member, error) {
	byID := make(map[raft.ServerID]member)
	for name, node := range t.Nodes {
		replica, err := node.Replica(name)
		if err != nil {
			return nil, err
		}
		byID[replica.ServerID()] = member{id: replica.ServerID(), name: name, zone: node.Zone, state: node.State}
	}
	for _, r := range replicas {
		n, ok := byID[r.ID]
		if !ok {
			replica, err := replica.Parse(r.ID)
			if err != nil {
				return nil, err
			}
			n = member{id: r.ID, name: replica.Node, state: table.Left}
		}
		n.present = true
		n.voter = r.Voter
		n.healthy = r.Healthy
		n.caughtUp = r.CaughtUp
		byID[r.ID] = n
	}
	return slices.Collect(maps.Values(byID)), nil
}
