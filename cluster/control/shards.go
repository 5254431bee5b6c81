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
func (s *Steward) stepShards(ctx context.Context) (Moves, error) {
	t := s.group.Table()
	steps := make([]placement.Step, len(t.Shards))
	numbers := make(map[placement.ShardID]uint64) // shards to step, with the number of a replica to add
	errs := make([]error, len(t.Shards))
	ownerless := 0
	for i := range t.Shards {
		id := placement.ShardID(i)
		o, ok := s.known.owned[id]
		if o.Report.Ownership == 0 {
			ownerless++
		}
		if !ok {
			steps[i] = placement.Step{Kind: placement.StepWait}
			continue
		}
		for _, r := range o.Report.Replicas {
			if replica, err := replica.Parse(r.ID); err == nil {
				delete(s.known.fresh, replica.Number)
			}
		}
		steps[i] = placement.Next(s.known.reports.group(t, o.Report), t.Wanted()[id])
		if o.Report.Ownership == 0 {
			continue // only an owner can execute a step
		}
		number, err := s.prepare(t, o.Report, &steps[i])
		if errs[i] = err; err == nil && steps[i].Kind >= placement.StepAddNonvoter {
			numbers[id] = number
		}
	}
	if err := s.stepAll(ctx, steps, numbers, errs); err != nil {
		return Moves{}, err
	}
	s.told.found(steps)
	moves := movesOf(steps)
	moves.Ownerless = ownerless
	return moves, errors.Join(errs...)
}

// executeSteps runs the steps concurrently. It first verifies leadership, because a leader that was
// deposed before it collected the reports must not send steps.
func (s *Steward) stepAll(ctx context.Context, steps []placement.Step, numbers map[placement.ShardID]uint64, errs []error) error {
	if len(numbers) == 0 {
		return nil
	}
	if err := s.prove(); err != nil {
		return err
	}
	var stepping sync.WaitGroup
	slots := make(chan struct{}, MaxCalls)
	for id, number := range numbers {
		stepping.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			errs[id] = s.step(ctx, id, s.known.owned[id], steps[id], number)
			s.cfg.Stepped(id, steps[id].Kind, errs[id])
		})
	}
	stepping.Wait()
	return nil
}

// prepareStep updates the table before a step: it drops replicas that have left the group, and
// assigns a number to a replica that the step adds. That replica's node opens it while the owner
// adds it.
func (s *Steward) prepare(t *table.Table, r group.Report, step *placement.Step) (number uint64, err error) {
	if r.Busy {
		return 0, nil
	}
	shard := t.Shards[r.Shard]
	if s.cfg.Faults.Has(fault.DropAtOnce) {
		r.Replicas = slices.DeleteFunc(slices.Clone(r.Replicas), func(have raftlib.ReplicaReport) bool {
			id, err := replica.Parse(have.ID)
			return err == nil && !slices.Contains(shard.Wanted, id.Node)
		})
	}
	drops, waiting, err := s.known.tidy(shard, r, *step, t.Gone)
	if err != nil {
		return 0, err
	}
	for _, number := range drops {
		if err := s.group.propose(table.Command{Drop: &table.Drop{Shard: r.Shard, Number: number}}); err != nil {
			return 0, err
		}
	}
	if step.Kind != placement.StepAddNonvoter {
		return 0, nil
	}
	if waiting > 0 {
		return waiting, nil
	}
	return s.number(t, r.Shard, step)
}

// allocateReplica adds a replica to the table and returns its number. If the node is no longer
// eligible, it changes step to StepWait.
func (s *Steward) number(t *table.Table, shard placement.ShardID, step *placement.Step) (uint64, error) {
	node := string(step.Node)
	if t.Nodes[node].State != table.In {
		*step = placement.Step{Kind: placement.StepWait}
		return 0, nil
	}
	version := s.group.Table().Shards[shard].Version
	if err := s.group.propose(table.Command{Add: &table.Add{Shard: shard, Version: version, Node: node}}); err != nil {
		return 0, err
	}
	now := s.group.Table()
	added, ok := now.Shards[shard].Of(node, now.Nodes[node].DirectoryID)
	if !ok {
		*step = placement.Step{Kind: placement.StepWait}
		return 0, nil
	}
	s.known.fresh[added.Number] = true
	return added.Number, nil
}

// executeStep asks the shard's owner to execute a step.
func (s *Steward) step(ctx context.Context, shard placement.ShardID, o Owned, step placement.Step, number uint64) error {
	t := s.group.Table()
	c := group.Change{
		Shard: shard, Kind: step.Kind, Replica: raft.ServerID(step.Replica),
		Ownership: o.Report.Ownership, Configuration: o.Report.Configuration, Look: s.known.at,
	}
	if step.Kind == placement.StepAddNonvoter {
		id, err := table.Replica{Node: string(step.Node), DirectoryID: t.Nodes[string(step.Node)].DirectoryID, Number: number}.ID()
		if err != nil {
			return err
		}
		c.Replica = id.ServerID()
	}
	s.log.Debug("rebalance step", "shard", shard, "step", step.Kind, "replica", c.Replica, "owner", o.Node)
	return s.cfg.Nodes.Change(ctx, o.Node, c)
}
