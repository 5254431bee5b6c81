package js

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor"
)

// memoryConn is one end of a WebSocket within the process, and implements record.SocketConn. It
// buffers nothing.
type memoryConn struct {
	in, out chan actor.Message
	closed  context.Context // shared by both ends; its cause is the *actor.SocketClosedError
	close   context.CancelCauseFunc
}

func newMemoryConns() (a, b *memoryConn) {
	a = &memoryConn{in: make(chan actor.Message), out: make(chan actor.Message)}
	a.closed, a.close = context.WithCancelCause(context.Background())
	return a, &memoryConn{in: a.out, out: a.in, closed: a.closed, close: a.close}
}

// Receive implements record.SocketConn.
func (c *memoryConn) Receive() (actor.Message, error) {
	select {
	case m := <-c.in:
		return m, nil
	case <-c.closed.Done():
		return actor.Message{}, context.Cause(c.closed)
	}
}

// Send implements record.SocketConn.
func (c *memoryConn) Send(m actor.Message) {
	select {
	case c.out <- m:
	case <-c.closed.Done():
	}
}

// Close implements record.SocketConn.
func (c *memoryConn) Close(code int, reason string) {
	c.close(&actor.SocketClosedError{Code: code, Reason: reason})
}
