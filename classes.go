package holdfast

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

// Classes returns the classes that nodes of the cluster have, or of which something is
// stored, with the number of their objects. It reads the record of each object, and asks
// all nodes that run.
func (n *Node) Classes(ctx context.Context) (peers.ClassList, error) { return n.classes.List(ctx) }

// SetClasses replaces the classes that the node has besides those of [Config], all at once.
// The error names all mistakes, and then nothing has changed. Objects that are in memory go on with the code
// that they have, see Renew. Clients reach a class by its name unless that has a slash, as in
// "shop/Cart"; objects and the program reach it all the same.
//
// The nodes of a cluster need not change at the same moment: a call of a class that the owner of its object
// does not have yet is tried again for a while, since it certainly did not run.
func (n *Node) SetClasses(classes map[string]actor.Class) error { return n.host.Classes().Set(classes) }

// Reload has the objects of a class that are in memory on this node, and for whose IDs of returns true, go on with the
// newest code: each when nothing of it is under way, and at the latest when ctx ends. What they store, their
// alarms and their sockets stay, but for sockets that are bound to a life in memory. Renew
// returns when all are; the error is [actor.ErrClosing] if the node stops first.
func (n *Node) Reload(ctx context.Context, class string, of func(actor.ID) bool) error {
	return n.host.Renew(ctx, class, of)
}

// fleet is the cluster as peers.Classes sees it.
func fleet(node *cluster.Node) peers.Cluster {
	return peers.Cluster{Node: node.Name(), Shards: node.Shards(), Others: func() []peers.Member {
		var all []peers.Member
		for _, m := range node.Others() {
			all = append(all, peers.Member{Node: string(m.Node), Directory: m.Directory.String(), Start: m.Start})
		}
		return all
	}, Absent: func() []string { return absent(node.Status().Nodes) }}
}

// absent returns those nodes that do not run, and have not left for good.
func absent(nodes []cluster.NodeStatus) (names []string) {
	for _, node := range nodes {
		if !node.Alive && node.State != "left" {
			names = append(names, string(node.Node))
		}
	}
	return names
}
