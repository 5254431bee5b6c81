package js

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	socketWriteTimeout = time.Minute     // for one message
	socketCloseTimeout = 5 * time.Second // for the peer's Close frame
)

// lostReason is workerd's reason for the close code 1006.
const lostReason = "WebSocket disconnected without sending Close frame."

// clientConn is the client end of a WebSocket over a net.Conn, and implements record.SocketConn.
type clientConn struct{ ws *websocket.Conn }

func newClientConn(ws *websocket.Conn) clientConn {
	ws.SetReadLimit(actor.MaxFrameBytes)
	return clientConn{ws}
}

// connectPending returns the client end of a socket that a Worker has opened to an object. The
// handshake takes place in memory, so it does not wait for I/O.
func connectPending(pending record.PendingSocket) (clientConn, error) {
	conn, err := pending.Connect()
	if err != nil {
		return clientConn{}, err
	}
	dialer := websocket.Dialer{NetDialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	ws, response, err := dialer.Dial("ws://object.invalid/", nil)
	if err != nil {
		return clientConn{}, fmt.Errorf("js: connect to the object: %w", err)
	}
	_ = response.Body.Close()
	return newClientConn(ws), nil
}

// Receive implements record.SocketConn.
func (c clientConn) Receive() (actor.Message, error) {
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
func (c clientConn) Send(m actor.Message) {
	_ = c.ws.SetWriteDeadline(time.Now().Add(socketWriteTimeout)) // never fails
	if err := c.ws.WriteMessage(int(m.Kind), m.Data); err != nil {
		// The peer's last messages and its Close frame may still be readable.
		_ = c.ws.NetConn().SetReadDeadline(time.Now().Add(socketCloseTimeout))
	}
}

// Close implements record.SocketConn. Errors are ignored, because Receive reports a lost connection.
func (c clientConn) Close(code int, reason string) {
	if code == closeLost {
		_ = c.ws.Close()
		return
	}
	_ = c.ws.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(code, reason), time.Now().Add(socketWriteTimeout))
	_ = c.ws.NetConn().SetReadDeadline(time.Now().Add(socketCloseTimeout))
}
