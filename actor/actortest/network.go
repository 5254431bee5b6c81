package actortest

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Network is a simulated cluster for host.Config.Network. The zero value has a single node.
type Network struct {
	// Router routes to objects on all nodes. Set it before the first request. If it is nil, all
	// objects are local.
	Router record.Router
	// IsGone reports whether a disconnected gateway is permanently gone. If it is nil, all are.
	IsGone func(start uint64) bool

	host atomic.Pointer[host.Host] // replaced on every restart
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
