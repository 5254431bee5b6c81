package actortest

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Network is a cluster as a node in a test sees it, for the Network of its host.Config. The
// zero value has no other nodes.
type Network struct {
	// Router reaches the objects of all nodes. It is set before the first call; nil: the
	// node has them all.
	Router record.Router
	// IsGone reports whether a gateway that is not connected will never be again; nil: that is so of each.
	IsGone func(start uint64) bool

	host atomic.Pointer[host.Host] // of the node, since its last start
}

func (n *Network) router() record.Router {
	if n.Router != nil {
		return n.Router
	}
	return n.host.Load()
}

// Dispatch implements record.Router.
func (n *Network) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	return n.router().Dispatch(w, r, target, socket)
}

// Message implements record.Router.
func (n *Network) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	return n.router().Message(ctx, object, socket, number, m)
}

// SocketClosed implements record.Router.
func (n *Network) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	n.router().SocketClosed(object, socket, info, cause)
}

// GatewayOver implements record.Network.
func (n *Network) GatewayOver(start uint64) bool { return n.IsGone == nil || n.IsGone(start) }
