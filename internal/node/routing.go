package node

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// ownerResolver maps objects to the nodes that own their shards.
type ownerResolver struct {
	node   *cluster.Node
	owners *cluster.OwnerLocator
}

func newOwnerResolver(n *cluster.Node) ownerResolver {
	return ownerResolver{node: n, owners: n.Owners()}
}

// Owner implements link.OwnerResolver.
func (r ownerResolver) Owner(object actor.ID) (link.ShardOwner, bool, <-chan struct{}) {
	owner := r.owners.OfObject(object)
	return link.ShardOwner{Node: owner.Node, Local: owner.Local}, owner.Node != "", owner.Changed
}

// Replicas implements link.OwnerResolver.
func (r ownerResolver) Replicas(object actor.ID) []string {
	return r.owners.Holders(r.owners.ShardOf(object))
}

// AskOwner implements link.OwnerAsker.
func (r ownerResolver) AskOwner(ctx context.Context, object actor.ID) {
	r.node.AskOwner(ctx, r.owners.ShardOf(object))
}

// Hint implements link.OwnerHintExchanger.
func (r ownerResolver) Hint(object actor.ID) (link.OwnerHint, bool) {
	hint, ok := r.owners.Hint(r.owners.ShardOf(object))
	return link.OwnerHint{Shard: uint32(hint.Shard), Node: string(hint.Node), Ownership: hint.Ownership}, ok
}

// Learn implements link.OwnerHintExchanger.
func (r ownerResolver) Learn(_ actor.ID, hint link.OwnerHint) (link.ShardOwner, bool) {
	r.owners.Learn(cluster.OwnerHint{Shard: placement.ShardID(hint.Shard), Node: placement.NodeID(hint.Node), Ownership: hint.Ownership})
	if hint.Node == r.node.Name() {
		return link.ShardOwner{Node: hint.Node, Local: true}, true
	}
	_, ok := r.node.Address(hint.Node)
	return link.ShardOwner{Node: hint.Node}, ok
}

// remoteRouter gives the actor runtime access to objects on other nodes. It reads node.router on
// each call, because the router is created after the host. No object runs before the router exists.
type remoteRouter struct{ node *Node }

// Dispatch implements record.Router.
func (o remoteRouter) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return o.node.router.Dispatch(w, r, target, socket)
}

// Message implements record.Router.
func (o remoteRouter) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	return o.node.router.Message(ctx, object, socket, number, m)
}

// SocketClosed implements record.Router.
func (o remoteRouter) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	o.node.router.SocketClosed(object, socket, info, cause)
}

// GatewayOver implements record.Network.
func (o remoteRouter) GatewayOver(start uint64) bool {
	return o.node.cluster.StartEnded(record.StartOf(start))
}
