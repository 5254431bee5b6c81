package gateway

import (
	"context"
	"errors"
	"sync"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// servedClass is the class label in the metrics of sockets that a Worker serves.
const servedClass = "(worker)"

var errHandshakeTaken = errors.New("the client's WebSocket request has already been answered")

// servedSocket is the server end of a client's socket that a Worker serves instead of an object. It
// takes the place of the dispatcher, so limits, grants and liveness checks apply as to any other
// socket. It implements record.SocketConn.
type servedSocket struct {
	socket *socket
	wake   chan struct{} // capacity 1; signals a change of the fields below

	mu       sync.Mutex // guards the following fields
	messages []numberedMessage
	closed   *actor.SocketClosedError
}

type numberedMessage struct {
	actor.Message

	number uint64
}

// Accept implements record.Handshake.
func (t *pendingUpgrade) Accept(protocol string) (record.SocketConn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, errHandshakeTaken
	}
	s, err := t.gateway.register(record.Target{}, servedClass, plainClient, t.client)
	if err != nil {
		return nil, err
	}
	served := &servedSocket{socket: s, wake: make(chan struct{}, 1)}
	s.dispatcher = served
	t.gateway.groups.join(s, record.Frame{Protocol: protocol}) // no object has the zero ID, so the group gets no frames
	t.closed, t.socket = true, s
	return served, nil
}

// Message implements socketDispatcher. The socket's window limits the queue.
func (c *servedSocket) Message(_ context.Context, _ actor.ID, _ actor.SocketID, number uint64, m actor.Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.messages = append(c.messages, numberedMessage{m, number})
	c.wakeLocked()
	return nil
}

// SocketClosed implements socketDispatcher.
func (c *servedSocket) SocketClosed(_ actor.ID, _ actor.SocketID, info actor.CloseInfo, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed == nil {
		c.closed = &actor.SocketClosedError{Code: info.Code, Reason: info.Reason}
	}
	c.wakeLocked()
}

func (c *servedSocket) wakeLocked() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Receive implements record.SocketConn.
func (c *servedSocket) Receive() (actor.Message, error) {
	for {
		c.mu.Lock()
		if len(c.messages) > 0 {
			next := c.messages[0]
			c.messages[0], c.messages = numberedMessage{}, c.messages[1:]
			c.mu.Unlock()
			c.socket.ack(next.number)
			return next.Message, nil
		}
		closed := c.closed
		c.mu.Unlock()
		if closed != nil {
			return actor.Message{}, closed
		}
		<-c.wake
	}
}

// Send implements record.SocketConn. It never waits; a client that stops reading is disconnected.
func (c *servedSocket) Send(m actor.Message) {
	c.socket.out.send(frame{bytes: encodeFrame(byte(m.Kind), m.Data)})
}

// Close implements record.SocketConn.
func (c *servedSocket) Close(code int, reason string) {
	c.SocketClosed(actor.ID{}, actor.SocketID{}, actor.CloseInfo{Code: code, Reason: reason}, nil)
	if code == websocket.CloseAbnormalClosure { // dropping the connection would also drop the queued messages
		code, reason = websocket.CloseInternalServerErr, "the other end was lost"
	}
	c.socket.closeByObject(code, reason)
}
