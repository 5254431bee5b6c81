package js

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// This file has the implementations of record.SocketConn. They know nothing of JavaScript.

const (
	socketWriteTimeout = time.Minute     // for one message
	socketCloseTimeout = 5 * time.Second // for the peer's Close frame
)

// lostReason is workerd's reason for the close code 1006.
const lostReason = "WebSocket disconnected without sending Close frame."

// wireConn is the client end of a WebSocket connection.
type wireConn struct{ ws *websocket.Conn }

func newWireConn(ws *websocket.Conn) wireConn {
	ws.SetReadLimit(actor.MaxFrameBytes)
	return wireConn{ws}
}

// connectPending returns the client end of a socket that a Worker has opened to an object. The
// handshake takes place in memory, so it does not wait for I/O.
func connectPending(pending record.PendingSocket) (wireConn, error) {
	conn, err := pending.Connect()
	if err != nil {
		return wireConn{}, err
	}
	dialer := websocket.Dialer{NetDialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	ws, response, err := dialer.Dial("ws://object.invalid/", nil)
	if err != nil {
		return wireConn{}, fmt.Errorf("js: connect to the object: %w", err)
	}
	_ = response.Body.Close()
	return newWireConn(ws), nil
}

// Receive implements record.SocketConn.
func (c wireConn) Receive() (actor.Message, error) {
	kind, data, err := c.ws.ReadMessage()
	closed := &actor.SocketClosedError{Code: closeLost, Reason: lostReason}
	frame, isFrame := errors.AsType[*websocket.CloseError](err)
	switch {
	case err == nil && (kind == websocket.BinaryMessage || utf8.Valid(data)):
		return actor.Message{Kind: actor.MessageKind(kind), Data: data}, nil
	case err == nil:
		closed.Code, closed.Reason = websocket.CloseInvalidFramePayloadData, "text is not UTF-8"
		c.Close(closed.Code, closed.Reason)
	case errors.Is(err, websocket.ErrReadLimit):
		closed.Code, closed.Reason = websocket.CloseMessageTooBig, fmt.Sprintf("a message is larger than %d bytes", actor.MaxFrameBytes)
	case isFrame && frame.Code != closeLost:
		closed.Code, closed.Reason = frame.Code, frame.Text
	}
	c.Close(closeLost, "")
	return actor.Message{}, closed
}

// Send implements record.SocketConn.
func (c wireConn) Send(m actor.Message) {
	_ = c.ws.SetWriteDeadline(time.Now().Add(socketWriteTimeout)) // never fails
	if err := c.ws.WriteMessage(int(m.Kind), m.Data); err != nil {
		// The peer's last messages and its Close frame may still be readable.
		_ = c.ws.NetConn().SetReadDeadline(time.Now().Add(socketCloseTimeout))
	}
}

// Close implements record.SocketConn. Errors are ignored, because Receive reports a lost connection.
func (c wireConn) Close(code int, reason string) {
	if code == closeLost {
		_ = c.ws.Close()
		return
	}
	_ = c.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(code, reason), time.Now().Add(socketWriteTimeout))
	_ = c.ws.NetConn().SetReadDeadline(time.Now().Add(socketCloseTimeout))
}

// memoryConn is one end of a WebSocketPair. It buffers nothing.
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

// splice relays messages and the close status in both directions until both sockets have closed.
func splice(a, b record.SocketConn) {
	relay := func(from, to record.SocketConn) {
		for {
			m, err := from.Receive()
			if code, reason, closed := actor.IsSocketClosed(err); closed {
				to.Close(code, reason)
				return
			}
			to.Send(m)
		}
	}
	var back sync.WaitGroup
	back.Go(func() { relay(b, a) })
	relay(a, b)
	back.Wait()
}
