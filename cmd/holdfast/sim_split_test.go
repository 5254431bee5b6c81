package main

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// watchSplits reports the stages of a split: the end of the parent's epoch, each replica's Split entry, and the
// first epochs of both halves.
func (s *simulation) watchSplits(node string, e *group.Events) {
	next := e.WithDefaults()
	report := func(reached bool) {
		if reached {
			select {
			case s.splitting <- node:
			default:
			}
		}
	}
	e.OwnershipEnded = func(shard placement.ShardID, cause group.OwnershipEndCause) {
		next.OwnershipEnded(shard, cause)
		report(cause == group.EndSplit)
	}
	e.EntryApplied = func(shard placement.ShardID, entry group.AppliedEntry) {
		if next.EntryApplied != nil {
			next.EntryApplied(shard, entry)
		}
		report(entry.Child != 0)
	}
	e.OwnershipBegan = func(shard placement.ShardID, cause group.OwnershipStartCause) {
		next.OwnershipBegan(shard, cause)
		report(cause == group.StartSplit)
	}
}

// splitUnderLoad splits shards and then adds nodes, without any fault. No request may fail.
func (p *simDriver) splitUnderLoad() error {
	if err := p.sim.Form("a", "b", "c"); err != nil {
		return err
	}
	p.load = p.sim.startDefaultLoad("a", "b", "c")
	p.load.setStrict(true)
	time.Sleep(time.Second)
	if err := p.sim.GrowShards(simMaxShards); err != nil {
		return err
	}
	names := []string{"a", "b", "c", "d", "e"}
	time.Sleep(p.between(2*time.Second, 3*time.Second))
	for _, shard := range p.sim.Node("a").Internals().Cluster.Status().Shards {
		if load := p.load; shard.Stopped != nil {
			p.load = nil // the final checks would only time out
			defer load.closeSockets()
			return errors.Join(shard.Stopped, load.stop())
		}
	}
	for _, name := range names[3:] {
		p.sim.Add(name, 0, names...).StartAsync()
	}
	return p.healAndSettle(names)
}

// crashDuringSplits fails a node, or all of them, just as it passes a stage of a split.
func (p *simDriver) crashDuringSplits() error {
	if err := p.sim.Form("a", "b", "c"); err != nil {
		return err
	}
	p.load = p.sim.startDefaultLoad("a", "b", "c")
	if err := p.sim.GrowShards(simMaxShards); err != nil {
		return err
	}
	const stages = 6 // of one split on three nodes
	for {
		var node string
		for range 1 + p.sim.Random.IntN(stages) {
			select {
			case node = <-p.sim.splitting:
			case <-time.After(5 * time.Second):
				return nil
			}
		}
		heals := []func(){}
		switch p.sim.Random.IntN(4) {
		case 0:
			heals = append(heals, p.isolate(node))
		case 1:
			for _, name := range p.startedNodes("") {
				heals = append(heals, p.powerOff(name))
			}
		default:
			heals = append(heals, p.crash(node, p.chance(2)))
		}
		time.Sleep(p.between(minFaultDuration, maxFaultDuration))
		for _, heal := range heals {
			heal()
		}
	}
}
