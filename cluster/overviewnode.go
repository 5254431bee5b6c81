package cluster

import (
	"cmp"

	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/placement"
)

func (n *Node) nodeOverviews(views map[string]*nodeView) []NodeOverview {
	at := make(map[placement.NodeID]gossip.Member)
	if n.peers != nil {
		for _, member := range n.peers.members.All() {
			at[member.Node] = member
		}
	}
	nodes := []NodeOverview{}
	for _, s := range n.nodeStatus() {
		node := NodeOverview{
			Name: s.Node, Zone: s.Zone, State: cmp.Or(s.State, "in"), Alive: s.Alive,
			Start: at[s.Node].Start, Address: at[s.Node].PeerAddr, Homes: s.Home, Replicas: s.Replicas,
		}
		if s.Node == placement.NodeID(n.Name()) {
			node.Start = n.start
		}
		if view := views[string(s.Node)]; view != nil {
			owned := 0
			for _, r := range view.Owned {
				if r.Ownership > 0 {
					owned++
				}
			}
			node.Answered, node.Owned = true, &owned
			node.Draining = &view.Draining
			node.StorageFull = &view.StorageFull
			node.LeadsControl = &view.LeadsControl
			node.LogStalled = &view.LogStalled
		}
		nodes = append(nodes, node)
	}
	return nodes
}
