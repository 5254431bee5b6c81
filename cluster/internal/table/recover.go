package table

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// RecoverShard replaces all replicas of a shard with a new founder on Node.
type RecoverShard struct {
	Shard placement.ShardID `json:"shard"`
	// Recoveries must equal Shard.Recoveries, so that a repeated command has no effect.
	Recoveries uint64 `json:"recoveries"`
	Node       string `json:"node"`
	// Source is the number of the replica on Node whose data the founder takes over. If it is 0, the
	// shard starts empty.
	Source uint64 `json:"source"`
	// Shards is the highest number of shards that a surviving node knows of. The table grows to it first.
	Shards int `json:"shards,omitempty"`
}

func (c *RecoverShard) apply(t *Table) (reason string) {
	if int64(c.Shard) >= int64(len(t.Shards)) || c.Shards > placement.MaxShards {
		return fmt.Sprintf("there is no shard %d", c.Shard)
	}
	shard := t.Shards[c.Shard]
	if shard.Recoveries == c.Recoveries+1 && shard.Source == c.Source {
		return ""
	}
	node, ok := t.Nodes[c.Node]
	source, _ := shard.ReplicaOn(c.Node, node.DirectoryID)
	switch {
	case shard.Recoveries != c.Recoveries:
		return fmt.Sprintf("shard %d has been recovered in the meantime", c.Shard)
	case !ok || node.State == Left:
		return fmt.Sprintf("unknown node %q", c.Node)
	case c.Source != 0 && c.Source != source.Number:
		return fmt.Sprintf("node %q does not have replica %d of shard %d", c.Node, c.Source, c.Shard)
	}
	*t = *t.WithShards(c.Shards)
	// The shard may have been split already. The child needs the list of replicas that is about to be replaced,
	// and its own recovery. Further splits wait for the operator.
	if t.Growing() && placement.Parent(t.NextChild()) == c.Shard {
		*t = *t.WithShards(len(t.Shards) + 1)
		t.WantedShards = len(t.Shards)
	}
	shard.Recoveries++
	shard.Source, shard.Founder = c.Source, t.NextReplica
	shard.Replicas = []Replica{{Node: c.Node, DirectoryID: node.DirectoryID, Number: t.NextReplica}}
	t.NextReplica++
	t.setShard(c.Shard, shard)
	return ""
}

// recoveryIndexBits leaves room for 2^40 log entries between two recoveries of a shard.
const recoveryIndexBits = 40

// RecoveryIndex returns the log index at which the shard's latest recovery starts. It exceeds every
// index that a lost replica can have used, so log indexes and ownership epochs are never reused.
func (s Shard) RecoveryIndex() uint64 { return s.Recoveries << recoveryIndexBits }

// RecoveryGap is how far a recovery of the cluster advances the counters that lost nodes may have
// advanced without the survivors' knowledge: replica numbers, and the control group's term and log
// index.
const RecoveryGap = 1 << 16

// Recovered returns the table with which the survivors continue in the given epoch. The survivors
// must be members. The first one gets a new control replica and recovers the listed shards from its
// own replicas. The caller must set Index and Configuration.
func (t *Table) Recovered(epoch replica.Epoch, survivors []string, shards []placement.ShardID) (*Table, error) {
	next := *t
	next.Epoch = epoch
	next.Nodes = maps.Clone(t.Nodes)
	maps.DeleteFunc(next.Nodes, func(name string, _ Node) bool { return !slices.Contains(survivors, name) })
	first := next.Nodes[survivors[0]]
	first.Control, first.State = t.NextReplica+RecoveryGap, In
	next.Nodes[survivors[0]], next.NextReplica = first, first.Control+1
	for i, shard := range t.Shards {
		shard.Wanted = slices.DeleteFunc(slices.Clone(shard.Wanted), func(name string) bool { return !slices.Contains(survivors, name) })
		if len(shard.Wanted) == 0 {
			shard.Wanted = survivors[:1]
		}
		next.setShard(placement.ShardID(i), shard)
	}
	next.WantedShards = len(next.Shards) // further splits wait for the operator
	for _, id := range shards {
		source, _ := t.Shards[id].ReplicaOn(survivors[0], first.DirectoryID)
		c := RecoverShard{Shard: id, Recoveries: t.Shards[id].Recoveries, Node: survivors[0], Source: source.Number}
		if reason := c.apply(&next); reason != "" {
			return nil, fmt.Errorf("cluster: recover shard %d: %s", id, reason)
		}
	}
	return &next, nil
}
