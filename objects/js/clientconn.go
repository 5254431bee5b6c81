package js

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	socketWriteTimeout = time.Minute     // for one message
	socketReadTimeout  = time.Minute     // for the rest of a message, after its first arrivalChunk
	socketCloseTimeout = 5 * time.Second // for the peer's Close frame
)

// Limits on the messages that are still arriving, in bytes.
const (
	maxNodeArrivingBytes = 256 << 20
	arrivalChunk         = 16 << 10 // the first chunk of each message does not count
)

var errArrivalLimit = fmt.Errorf("over %d bytes of messages are arriving on this node", maxNodeArrivingBytes)

// lostReason is workerd's reason for the close code 1006.
const lostReason = "WebSocket disconnected without sending Close frame."

// clientConn is the client end of a WebSocket over a net.Conn, and implements record.SocketConn.
type clientConn struct {
	ws       *websocket.Conn
	arriving *atomic.Int64 // counts towards maxNodeArrivingBytes
}

func (rt *Runtime) newClientConn(ws *websocket.Conn) clientConn {
	ws.SetReadLimit(actor.MaxFrameBytes)
	return clientConn{ws, &rt.arrivingSocketBytes}
}

// connectPending returns the client end of a socket that a Worker has opened to an object. The
// handshake takes place in memory, so it does not wait for I/O.
func (rt *Runtime) connectPending(pending record.PendingSocket) (clientConn, error) {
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
	return rt.newClientConn(ws), nil
}

// read reads the next message. Peers that send large messages slowly, on many sockets, can neither
// exhaust the node's memory nor keep their share of it.
func (c clientConn) read() (kind int, data []byte, err error) {
	kind, message, err := c.ws.NextReader()
	if err != nil {
		return 0, nil, err
	}
	var buffer bytes.Buffer
	if _, err = io.CopyN(&buffer, message, arrivalChunk); err == nil {
		defer time.AfterFunc(socketReadTimeout, func() { c.Close(closeLost, "") }).Stop()
	}
	var counted int64
	for err == nil {
		if counted += arrivalChunk; c.arriving.Add(arrivalChunk) > maxNodeArrivingBytes {
			err = errArrivalLimit
		} else {
			_, err = io.CopyN(&buffer, message, arrivalChunk)
		}
	}
	c.arriving.Add(-counted)
	if errors.Is(err, io.EOF) { // the library reports a lost connection with another error
		err = nil
	}
	return kind, buffer.Bytes(), err
}

// Receive implements record.SocketConn.
func (c clientConn) Receive() (actor.Message, error) {
	kind, data, err := c.read()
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
	case errors.Is(err, errArrivalLimit):
		closed.Code, closed.Reason = websocket.CloseTryAgainLater, err.Error()
		c.Close(closed.Code, closed.Reason)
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
