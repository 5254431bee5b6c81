package relay

import (
	"sync"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// frameSink serializes deliveries to a stream's gateway, so that frames stay in order when the
// owner changes.
type frameSink struct {
	object  actor.ID
	gateway record.Gateway
	clients ClientGateway // nil unless gateway is a ClientGateway

	mu sync.Mutex // held during a delivery; acquired before stream.mu
}

// close closes sockets at the gateway with 1013.
func (c *frameSink) close(sockets []actor.SocketID, reason string) {
	if len(sockets) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeLocked(sockets, reason)
}

func (c *frameSink) closeLocked(sockets []actor.SocketID, reason string) {
	for _, socket := range sockets {
		c.gateway.Deliver(c.object, record.Frame{
			Kind: record.FrameClose, Socket: socket, Code: websocket.CloseTryAgainLater, Reason: reason,
		})
	}
}

// probe asks clients to confirm their frames. It calls number under the lock, when the gateway has
// received all frames up to the result.
func (c *frameSink) probe(number func() uint64) {
	if c.clients == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients.Probe(c.object, number())
}

// wait blocks until any delivery in progress has finished.
func (c *frameSink) wait() {
	c.mu.Lock()
	defer c.mu.Unlock()
}
