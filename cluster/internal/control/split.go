package control

import (
	"errors"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// GrowShards commits a table.GrowShards or redirects to the leader. It is idempotent.
func (g *Group) GrowShards(req table.GrowShards) Response {
	if resp, ok := g.requireLeader(); !ok {
		return resp
	}
	if err := g.propose(table.Command{Grow: &req}); err != nil {
		return Response{Rejected: err.Error(), Retryable: !errors.Is(err, errCommandRejected)}
	}
	return Response{}
}

// planSplit gives the parent of the next shard a split step, once it needs no other. Its owner reports it as busy
// from the split until the table has the child. steps is indexed by shard.
func planSplit(t *table.Table, steps []placement.Step) {
	if parent := placement.Parent(t.NextChild()); t.Growing() && steps[parent].Kind == placement.StepNone {
		steps[parent].Kind = placement.StepSplit
	}
}

// recordSplit adds the next shard to the table if it has an owner, or has lost its quorum and needs an operator.
func (rb *Rebalancer) recordSplit() (recorded bool, err error) {
	t := rb.group.Table()
	child := t.NextChild()
	o, ok := rb.state.owned[child]
	if !ok {
		return false, nil
	}
	if next := t.WithShards(len(t.Shards) + 1); o.Report.Ownership == 0 &&
		placement.Next(rb.state.placementGroup(next, o.Report), next.Wanted()[child]).Kind != placement.StepLost {
		return false, nil
	}
	if err := rb.group.propose(table.Command{Split: &table.RecordSplit{Child: child}}); err != nil {
		return false, err
	}
	rb.log.Info("shard split", "shard", placement.Parent(child), "child", child, "wanted_shards", t.WantedShards)
	return true, nil
}
