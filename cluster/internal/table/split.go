package table

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/placement"
)

// GrowShards raises the number of shards that the rebalancer works towards. A lower number has no effect.
type GrowShards struct {
	Shards int `json:"shards"`
}

func (c *GrowShards) apply(t *Table) (reason string) {
	if err := placement.ValidateShards(c.Shards); err != nil {
		return err.Error()
	}
	t.WantedShards = max(t.WantedShards, c.Shards)
	return ""
}

// RecordSplit adds a shard that has been split off. It is rejected unless Child is the next shard.
type RecordSplit struct {
	Child placement.ShardID `json:"child"`
}

func (c *RecordSplit) apply(t *Table) (reason string) {
	if c.Child != t.NextChild() || c.Child >= placement.MaxShards {
		return fmt.Sprintf("shard %d cannot follow shard %d", c.Child, len(t.Shards)-1)
	}
	*t = *t.WithShards(len(t.Shards) + 1)
	return ""
}

// NextChild returns the shard that the next split creates.
func (t *Table) NextChild() placement.ShardID { return placement.ShardID(len(t.Shards)) }

// Growing reports whether shards remain to be split.
func (t *Table) Growing() bool { return len(t.Shards) < t.WantedShards }

// WithShards returns a copy of t with at least the given number of shards. Each new shard has the replicas
// of its parent.
func (t *Table) WithShards(shards int) *Table {
	next := *t
	next.Shards, next.WantedShards = slices.Clip(t.Shards), max(t.WantedShards, shards)
	for len(next.Shards) < shards {
		parent := next.Shards[placement.Parent(next.NextChild())]
		next.Shards = append(next.Shards, Shard{
			Version: 1, Wanted: parent.Wanted, Replicas: parent.Replicas, Inherited: t.NextReplica, Recoveries: parent.Recoveries,
		})
	}
	return &next
}

// ReplicaKey identifies a replica among those of all shards.
type ReplicaKey struct {
	Shard  placement.ShardID `json:"shard"`
	Number uint64            `json:"number"`
}
