package record

import (
	"context"
	"net"

	"github.com/holdfast-dev/holdfast/actor"
)

// The types of this file let a Worker, which has no activation, use the WebSockets of a gateway.

// SocketConn is one end of a WebSocket that is not stored with an object. One goroutine may call
// Receive while another calls Send. Any goroutine may call Close.
type SocketConn interface {
	// Receive waits for the next message. After the last one it returns an *actor.SocketClosedError.
	Receive() (actor.Message, error)
	// Send may wait for the peer to read. It drops the message if the socket is closed.
	Send(m actor.Message)
	// Close closes the socket after the messages sent so far, and makes Receive return soon. The code
	// 1005 sends no status, and 1006 reports that the caller's side was lost. Only the first call
	// determines the status.
	Close(code int, reason string)
}

// Handshake is a client's WebSocket request that has not been answered yet.
type Handshake interface {
	// Accept makes the caller the server end of the socket. The caller must then respond with status
	// 101. It fails if the handshake has already been given to another socket, or is over.
	Accept(protocol string) (SocketConn, error)
}

type handshakeKey struct{}

// WithHandshake returns the context of a client's WebSocket request.
func WithHandshake(ctx context.Context, h Handshake) context.Context {
	return context.WithValue(ctx, handshakeKey{}, h)
}

// HandshakeOf returns the handshake of a client's request, or nil if it is not a WebSocket request.
func HandshakeOf(ctx context.Context) Handshake {
	h, _ := ctx.Value(handshakeKey{}).(Handshake)
	return h
}

// PendingSocket is a socket to an object whose client end has not been chosen yet. The gateway
// queues the object's frames meanwhile. Only the first call of any method has an effect.
type PendingSocket interface {
	// PassOn gives the socket to the client of a handshake. The caller must then respond with 101.
	PassOn(to Handshake) error
	// Connect returns an in-memory connection, on which the caller must perform the handshake of a
	// WebSocket client. The URL and the headers of that handshake are ignored.
	Connect() (net.Conn, error)
	// Abandon closes the socket.
	Abandon()
}

// SocketDial asks for a PendingSocket along with an upgrade request to an object.
type SocketDial struct {
	// Socket is set before the request is sent. The caller must call one of its methods.
	Socket PendingSocket
}

type socketDialKey struct{}

// WithSocketDial returns the context for an upgrade request that fills in dial.
func WithSocketDial(ctx context.Context, dial *SocketDial) context.Context {
	return context.WithValue(ctx, socketDialKey{}, dial)
}

// SocketDialOf returns the value of WithSocketDial, or nil.
func SocketDialOf(ctx context.Context) *SocketDial {
	dial, _ := ctx.Value(socketDialKey{}).(*SocketDial)
	return dial
}
