package record

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Router reaches objects wherever they are. The runtime of a node is one for the objects
// that the node owns.
type Router interface {
	// Dispatch runs one call as host.Host.Dispatch does.
	Dispatch(w http.ResponseWriter, r *http.Request, target Target, socket actor.SocketID) error

	// Message hands over a message of a socket as host.Host.Message does. It does not
	// block if ctx has ended.
	Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error

	// SocketClosed tells of the end of a socket as host.Host.SocketClosed does. It does not block.
	SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error)
}

// Network is a cluster as the runtime of one of its nodes sees it. It comes back to that
// runtime for the objects that the node owns.
type Network interface { //nolint:iface // runtimes and networks meet by it
	Router

	// GatewayOver reports whether a gateway that is not connected will never be again,
	// so that its sockets are lost.
	GatewayOver(start uint64) bool
}
