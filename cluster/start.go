package cluster

import (
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

const (
	// startBits is the part of a start ID that counts the starts of a data
	// directory; the number of the node's control replica is above it. 28 bits are
	// one start each second for eight years, and the 35 that are left are more
	// replicas than a cluster can ever make.
	startBits = 28
)

// StartID names this start of this node: no other start of any node of the
// cluster has or had the same one, and later starts of the same data directory
// have greater ones. The highest bit is 0, so that the ID can be shifted left by one.
//
// It is made of two numbers: that of the node's replica of the control group,
// which the table gives once for each data directory that joins, and the
// directory's start number.
func (n *Node) StartID() uint64 {
	return table.ControlReplica(n.dir).Number<<startBits | n.start
}

// StartOver reports whether that start of a node is known to be over: its data
// directory has been started again; the node was removed from the cluster, or came
// back with another directory; or gossip has held it for dead, or has not met it
// at all, for 30 s. The last is a guess about a node that may still run: one that
// is still connected to it knows better and does not ask.
//
// A start that this node's table has not heard of yet is not over: a table that
// is behind ends nothing.
func (n *Node) StartOver(id uint64) bool {
	control, start := id>>startBits, id&(1<<startBits-1)
	if control == table.ControlReplica(n.dir).Number {
		return start < n.start
	}
	t := n.control.Table()
	node, directory, ok := t.OfControl(control)
	if !ok {
		return control < t.NextReplica // it was given to a node that is no more
	}
	if n.peers == nil {
		return false
	}
	return n.peers.members.StartOver(node, directory, start, time.Now())
}
