package control

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// stepShards executes at most one step per shard and waits for all of them.
func (rb *Rebalancer) stepShards(ctx context.Context) (Progress, error) {
	t := rb.group.Table()
	steps := make([]placement.Step, len(t.Shards))
	numbers := make(map[placement.ShardID]uint64) // shards to step, with the number of a replica to add
	errs := make([]error, len(t.Shards))
	ownerless := 0
	for i := range t.Shards {
		id := placement.ShardID(i)
		o, ok := rb.state.owned[id]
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
		steps[i] = placement.Next(rb.state.roundReports.placementGroup(t, o.Report), t.Wanted()[id])
		if o.Report.Ownership == 0 {
			continue // only an owner can execute a step
		}
		number, err := rb.prepareStep(t, o.Report, &steps[i])
		if errs[i] = err; err == nil && steps[i].Kind >= placement.StepAddNonvoter {
			numbers[id] = number
		}
	}
	if err := rb.executeSteps(ctx, steps, numbers, errs); err != nil {
		return Progress{}, err
	}
	rb.progressLog.logLostShards(steps)
	progress := progressOf(steps)
	progress.Ownerless = ownerless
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

// prepareStep updates the table before a step: it drops replicas that have left the group, and
// assigns a number to a replica that the step adds. That replica's node opens it while the owner
// adds it.
func (rb *Rebalancer) prepareStep(t *table.Table, r group.Report, step *placement.Step) (number uint64, err error) {
	if r.Busy {
		return 0, nil
	}
	shard := t.Shards[r.Shard]
	if rb.cfg.Faults.Has(fault.DropAtOnce) {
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

// executeStep asks the shard's owner to execute a step.
func (rb *Rebalancer) executeStep(ctx context.Context, shard placement.ShardID, o ShardReport, step placement.Step, number uint64) error {
	t := rb.group.Table()
	c := group.Change{
		Shard: shard, Kind: step.Kind, Replica: raft.ServerID(step.Replica),
		Ownership: o.Report.Ownership, Configuration: o.Report.Configuration, Look: rb.state.round,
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
