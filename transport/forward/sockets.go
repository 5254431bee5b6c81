package forward

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor"
)

// Message implements gateway.Dispatcher.
func (rt *Router) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	if rt.Relay == nil {
		return rt.Local.Message(ctx, object, socket, number, m)
	}
	rt.Relay.Message(object, socket, number, m)
	return nil
}

// SocketDetached implements gateway.Sessions.
func (rt *Router) SocketDetached(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	if rt.Relay == nil {
		rt.Local.SocketClosed(object, socket, info, nil)
		return
	}
	rt.Relay.SocketDetached(object, socket, info)
}

// Confirmed implements gateway.Sessions.
func (rt *Router) Confirmed(object actor.ID, socket actor.SocketID, number uint64) {
	if rt.Relay != nil {
		rt.Relay.Confirmed(object, socket, number)
	}
}

// SocketClosed implements gateway.Dispatcher.
func (rt *Router) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	if rt.Relay == nil {
		rt.Local.SocketClosed(object, socket, info, cause)
		return
	}
	rt.Relay.SocketClosed(object, socket, info, cause)
}
