package control

import "github.com/holdfast-dev/holdfast/placement"

// Progress is the result of the rebalancer's last round. It is zero except on the control leader.
type Progress struct {
	// Leading reports whether this node is the control leader.
	Leading bool
	// Steps lists the current steps in shard order.
	Steps []ShardStep
	// Ownerless is the number of shards without a proven owner.
	Ownerless int
	// Settled reports that no work remains.
	Settled bool
}

// ShardStep is the current rebalancing step of a shard.
type ShardStep struct {
	Shard placement.ShardID
	Step  placement.StepKind
	Node  placement.NodeID
}

// progressOf summarizes steps, which is indexed by shard.
func progressOf(steps []placement.Step) Progress {
	m := Progress{Settled: true}
	for i, step := range steps {
		if step.Kind == placement.StepNone {
			continue
		}
		if step.Kind != placement.StepLost { // the rebalancer cannot repair a lost shard
			m.Settled = false
		}
		m.Steps = append(m.Steps, ShardStep{Shard: placement.ShardID(i), Step: step.Kind, Node: step.Node})
	}
	return m
}
