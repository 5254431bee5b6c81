package relay

import (
	"sync"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// frameSink serializes deliveries to a stream's gateway, so that frames stay in order when the
// owner changes.
type clientSide struct {
	object  actor.ID
	gateway record.Gateway
	clients ClientGateway // nil unless gateway is a ClientGateway

	order sync.Mutex // held during a delivery; acquired before stream.mu
}

// close closes sockets at the gateway with 1013.
func (c *clientSide) close(sockets []actor.SocketID, reason string) {
	if len(sockets) == 0 {
		return
	}
	c.order.Lock()
	defer c.order.Unlock()
	c.closeInOrder(sockets, reason)
}

func (c *clientSide) closeInOrder(sockets []actor.SocketID, reason string) {
	for _, socket := range sockets {
		c.gateway.Deliver(c.object, record.Frame{
			Kind: record.FrameClose, Socket: socket, Code: websocket.CloseTryAgainLater, Reason: reason,
		})
	}
}

// probe asks clients to confirm their frames. It calls number under the lock, when the gateway has
// received all frames up to the result.
func (c *clientSide) probe(number func() uint64) {
	if c.clients == nil {
		return
	}
	c.order.Lock()
	defer c.order.Unlock()
	c.clients.Probe(c.object, number())
}

// wait blocks until any delivery in progress has finished.
func (c *clientSide) settle() {
	c.order.Lock()
	defer c.order.Unlock()
}
