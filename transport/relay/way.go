package relay

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// ownerRoute is a connection to a presumed owner: the local runtime or a socket link. Its methods
// do not block, and those that send must be called without locks. Results arrive through
// Relay.deliver, moved and lost.
type way interface { //nolint:interfacebloat // what a gateway and an owner say to each other, here and over a link
	attach(id wire.StreamID, a wire.Attach)
	message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message)
	acknowledge(id wire.StreamID, frame uint64)
	closed(id wire.StreamID, socket actor.SocketID, c wire.Closing)
	broken() bool
	leadsTo(owner link.Owner) bool

	// See flowControl.
	lend(who borrower, size, underWay int) bool
	repay(size int)
}

// localRoute is the route to local objects.
type localOwner struct {
	relay  *Relay
	intake *intake
}

func newLocalOwner(rl *Relay) *localOwner {
	o := &localOwner{relay: rl}
	o.intake = newIntake(rl, nil, func(id wire.StreamID) { rl.moved(o, id) }, func(id wire.StreamID, f record.Frame) { rl.deliver(o, id, f) })
	return o
}

func (o *localOwner) attach(id wire.StreamID, a wire.Attach) { o.intake.attach(id, a) }

func (o *localOwner) message(id wire.StreamID, socket actor.SocketID, number uint64, m actor.Message) {
	o.intake.message(id, socket, number, m)
}

func (o *localOwner) closed(id wire.StreamID, socket actor.SocketID, c wire.Closing) {
	o.intake.closed(id, socket, c)
}

func (o *localOwner) acknowledge(id wire.StreamID, frame uint64) {
	o.relay.host.Acknowledge(id.Object, id.Gateway, frame)
}

func (o *localOwner) broken() bool { return false }

func (o *localOwner) leadsTo(owner link.Owner) bool { return owner.Local }

// acquire always succeeds, because local delivery does not copy messages.
func (o *localOwner) lend(borrower, int, int) bool { return true }

func (o *localOwner) repay(int) {}
