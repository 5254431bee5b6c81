package cluster

import (
	"context"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// CheckLiveness detects deadlocks: it acquires the locks of the node and of every shard, and waits
// for one iteration of the election trigger. ctx cancels only the latter wait.
func (n *Node) Pulse(ctx context.Context) error {
	n.Status()
	return n.host.Prompter.Pulse(ctx)
}

// isStalled reports whether the log disk or the shard's state machine is stalled. The node then
// sends no heartbeats, appends or votes for the group, so that another replica takes over. It takes
// no locks.
func (n *Node) isStalled(id wire.GroupID) bool {
	if n.cfg.faults.Has(fault.NeverSilent) {
		return false
	}
	if n.db.Stalled() {
		return true
	}
	if id == wire.ControlGroup {
		return false
	}
	g := n.replicas.get(placement.ShardID(id - 1))
	return g != nil && g.Stalled()
}
