package cluster

import (
	"context"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// Pulse returns when the locks of the node and of every shard could be had and
// the loop that looks after elections has turned. It takes locks, so only its wait
// for that loop ends with ctx.
func (n *Node) Pulse(ctx context.Context) error {
	n.Status()
	return n.host.Prompter.Pulse(ctx)
}

// silent reports whether this node sends no heartbeat and no append of that group
// and answers no vote: its log's disk is stalled, or the state of that shard. It
// takes no lock. It is what Config.silent asks for.
func (n *Node) silent(id wire.GroupID) bool {
	if n.cfg.faults.Has(fault.NeverSilent) {
		return false
	}
	if n.db.Stalled() {
		return true
	}
	if id == wire.ControlGroup {
		return false
	}
	g := n.replicas.of(placement.ShardID(id - 1))
	return g != nil && g.Stalled()
}
