package census

import (
	"slices"

	"github.com/holdfast-dev/holdfast/cluster"
)

// fullyReplicated reports whether every shard is assigned its full number of replicas. A new
// cluster is healthy with one replica per shard, and losing a disk at that point would lose data.
func fullyReplicated(view cluster.Overview) bool {
	const replicas = 3
	return !slices.ContainsFunc(view.Shards, func(s cluster.ShardOverview) bool { return len(s.Wanted) < min(replicas, len(view.Nodes)) })
}
