package relay

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// ownerRoute is a connection to a presumed owner: the local runtime or a socket link. Its methods
// do not block. The caller must hold no lock when it calls a method that sends. Results arrive
// through Relay.deliver, Relay.moved and Relay.lost.
type ownerRoute interface {
	attach(id wire.StreamID, a wire.AttachRequest)
	message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message)
	acknowledge(id wire.StreamID, frame uint64)
	closed(id wire.StreamID, socket actor.SocketID, c wire.SocketClosed)
	broken() bool
	leadsTo(owner link.ShardOwner) bool

	// See flowControl.
	acquire(waiter windowWaiter, size, inFlight int) bool
	release(size int)
}

// localRoute is the route to local objects.
type localRoute struct {
	relay    *Relay
	receiver *messageReceiver
}

func newLocalRoute(rl *Relay) *localRoute {
	o := &localRoute{relay: rl}
	o.receiver = newReceiver(rl, nil, func(id wire.StreamID) { rl.moved(o, id) },
		func(id wire.StreamID, f record.Frame) { rl.deliver(o, id, f) })
	return o
}

func (o *localRoute) attach(id wire.StreamID, a wire.AttachRequest) { o.receiver.attach(id, a) }

func (o *localRoute) message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message) {
	o.receiver.message(id, socket, number, m)
}

func (o *localRoute) closed(id wire.StreamID, socket actor.SocketID, c wire.SocketClosed) {
	o.receiver.closed(id, socket, c)
}

func (o *localRoute) acknowledge(id wire.StreamID, frame uint64) {
	o.relay.host.Acknowledge(id.Object, id.Gateway, frame)
}

func (o *localRoute) broken() bool { return false }

func (o *localRoute) leadsTo(owner link.ShardOwner) bool { return owner.Local }

// acquire always succeeds, because local delivery does not copy messages.
func (o *localRoute) acquire(windowWaiter, int, int) bool { return true }

func (o *localRoute) release(int) {}
