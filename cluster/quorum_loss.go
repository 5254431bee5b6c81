package cluster

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// lossDetector decides which groups have lost their quorum for good. It needs no control leader,
// because the control group is usually among them.
type lossDetector struct {
	table *table.Table
	// emptied holds the members that are running with another data directory. The table learns of
	// that only when such a node rejoins, which takes a control leader.
	emptied map[string]bool
}

func newLossDetector(t *table.Table, nodes []NodeStatus) lossDetector {
	d := lossDetector{table: t, emptied: make(map[string]bool)}
	for _, node := range nodes {
		d.emptied[string(node.Node)] = node.Emptied
	}
	return d
}

// gone reports whether the data directory of a replica no longer exists.
func (d lossDetector) gone(id replica.ID) bool {
	return d.emptied[id.Node] || d.table.DirectoryGone(table.Replica{Node: id.Node, DirectoryID: id.Directory.String()})
}

// quorumLost reports whether too few of the voters still have their data to form a quorum.
func quorumLost(voters []replica.ID, lost func(replica.ID) bool) bool {
	return len(voters) > 0 && len(slices.DeleteFunc(slices.Clone(voters), lost)) <= len(voters)/2
}

// shardLost reports whether a shard without an owner has lost its quorum. replicas is the shard's
// Raft configuration; if it is unknown, every replica in the table counts as a voter. damaged lists
// the replicas that have reported a loss of data.
func (d lossDetector) shardLost(shard placement.ShardID, replicas []raftlib.ReplicaReport, damaged []table.ReplicaKey) bool {
	var voters []replica.ID
	for _, r := range replicas {
		if id, err := replica.Parse(r.ID); err == nil && r.Voter {
			voters = append(voters, id)
		}
	}
	if len(replicas) == 0 {
		for _, r := range d.table.Shards[shard].Replicas {
			if id, err := r.ID(); err == nil {
				voters = append(voters, id)
			}
		}
	}
	return quorumLost(voters, func(id replica.ID) bool {
		return d.gone(id) || d.table.ReplicaLost(shard, id) || slices.Contains(damaged, table.ReplicaKey{Shard: shard, Number: id.Number})
	})
}

func (d lossDetector) controlVoters() (voters []replica.ID) {
	for _, server := range raftlib.ConfigurationOf(d.table.Configuration.Servers).Servers {
		if id, err := replica.Parse(server.ID); err == nil && server.Suffrage == raft.Voter {
			voters = append(voters, id)
		}
	}
	return voters
}

// controlCondition classifies a control group whose leader is unknown.
func (d lossDetector) controlCondition(nodes []NodeStatus) Condition {
	down := func(id replica.ID) bool {
		return !slices.ContainsFunc(nodes, func(n NodeStatus) bool { return string(n.Node) == id.Node && n.Alive })
	}
	switch voters := d.controlVoters(); {
	case quorumLost(voters, d.gone):
		return ConditionLost
	case quorumLost(voters, down):
		return ConditionNoQuorum
	default:
		return ConditionNoOwner
	}
}

// lostShards counts the shards that have lost their quorum, as far as this node can tell without
// asking its peers.
func (n *Node) lostShards(d lossDetector, steps []control.ShardStep) (count int) {
	damaged := n.replicas.lost()
	for i := range d.table.Shards {
		shard := placement.ShardID(i)
		lost := slices.ContainsFunc(steps, func(s control.ShardStep) bool { return s.Shard == shard && s.Step == placement.StepLost })
		if g := n.replicas.get(shard); g == nil {
			lost = lost || d.shardLost(shard, nil, damaged)
		} else if g.Leader() == "" {
			report, _ := g.LeaderlessReport()
			lost = lost || d.shardLost(shard, report.Replicas, damaged)
		}
		if lost {
			count++
		}
	}
	return count
}
