package cluster

import (
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

const (
	// startBits is the width of the start number in a start ID: enough for one restart per second
	// for eight years. The 35 bits above it hold the control replica number.
	startBits = 28
)

// StartID identifies this run of this node. It is unique in the history of the cluster and
// increases with each restart of a data directory. The top bit is zero.
//
// It combines the node's control replica number, which is assigned once per data directory, with
// the directory's start number.
func (n *Node) StartID() uint64 {
	return table.ControlReplica(n.dir).Number<<startBits | n.start
}

// StartEnded reports whether the run with the given StartID has ended: its node restarted, was
// removed, rejoined with another directory, or has not been alive in gossip for 30 s. The last case
// is a heuristic, so callers should not ask about a node they are still connected to.
//
// An ID that is newer than the local table has not ended.
func (n *Node) StartOver(id uint64) bool {
	control, start := id>>startBits, id&(1<<startBits-1)
	if control == table.ControlReplica(n.dir).Number {
		return start < n.start
	}
	t := n.control.Table()
	node, directory, ok := t.NodeByControlReplica(control)
	if !ok {
		return control < t.NextReplica // assigned to a node that has been removed
	}
	if n.peers == nil {
		return false
	}
	return n.peers.members.StartEnded(node, directory, start, time.Now())
}
