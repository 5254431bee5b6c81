package cluster

import (
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Load is the work that a node has done as an owner. The control leader balances ownership by it.
type Load = control.Load

// BusyNode is a node that stays much busier than the others, and that no handover can relieve.
type BusyNode = control.BusyNode

// Leaving reports whether this node is being decommissioned or has left.
func (n *Node) Leaving() bool {
	state := n.control.Table().Nodes[n.Name()].State
	return state == table.Leaving || state == table.Left
}

// reportLoad returns nothing until the node has started, because peers can ask before that.
func (n *Node) reportLoad() Load {
	if n.cfg.Load == nil || n.controllers.Load() == nil {
		return Load{}
	}
	return n.cfg.Load()
}
