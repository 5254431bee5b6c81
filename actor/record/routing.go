package record

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Router delivers requests and socket events to objects. A host is a Router for the objects it
// owns.
type Router interface {
	// Dispatch serves one request; see host.Host.Dispatch.
	Dispatch(w http.ResponseWriter, r *http.Request, target Target, socket actor.SocketID) error

	// Message delivers a socket message; see host.Host.Message. It does not block once ctx is done.
	Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error

	// SocketClosed reports a closed socket; see host.Host.SocketClosed. It does not block.
	SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error)
}

// Network is a host's view of the cluster. It routes to all objects, including local ones.
type Network interface { //nolint:iface // shared by host and transport
	Router

	// GatewayOver reports whether a disconnected gateway, and with it its sockets, is permanently
	// gone.
	GatewayOver(start uint64) bool
}
