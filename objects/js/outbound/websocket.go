package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/gorilla/websocket"
)

// maxSockets limits the WebSockets that a Transport has open.
const maxSockets = 10_000

var (
	errHandshakeSize = fmt.Errorf("outbound: the server's WebSocket handshake exceeds %d bytes", maxHeaderBytes)
	errExtension     = errors.New("outbound: the server chose a WebSocket extension, although none was offered")
)

// WebSocket is the body of a response with status 101. Closing the body closes the connection.
type WebSocket struct{ *websocket.Conn }

// Read implements io.Reader. The body is empty.
func (WebSocket) Read([]byte) (int, error) { return 0, io.EOF }

// IsUpgrade reports whether r asks for a WebSocket.
func IsUpgrade(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.EqualFold(r.Header.Get("Upgrade"), "websocket")
}

// upgrade performs a WebSocket handshake. If the server responds with a status other than 101, the
// response has only the first KiB of the body.
func (t *Transport) upgrade(r *http.Request) (*http.Response, error) {
	address := *r.URL
	address.Scheme, address.User = strings.Replace(address.Scheme, "http", "ws", 1), nil
	header := r.Header.Clone()
	for _, name := range []string{"Upgrade", "Connection", "Sec-Websocket-Key", "Sec-Websocket-Version", "Sec-Websocket-Extensions"} {
		delete(header, name) // the dialer sets its own
	}
	unbind := func() bool { return true }
	var dialed *limitedConn
	dialer := websocket.Dialer{
		HandshakeTimeout: headerTimeout,
		NetDialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := t.dialSocket(ctx, network, address)
			if err != nil {
				return nil, err
			}
			dialed = conn
			unbind = context.AfterFunc(r.Context(), func() { _ = conn.Close() }) // the dialer observes only the context's deadline
			return conn, nil
		},
	}
	conn, response, err := dialer.DialContext(r.Context(), address.String(), header)
	unbind()
	switch {
	case dialed != nil && dialed.room <= 0:
		_ = dialed.Close()
		return nil, errHandshakeSize
	case err == nil && response.Header["Sec-Websocket-Extensions"] != nil:
		// The library would enable compression, which lets a small frame expand a thousandfold.
		_ = conn.Close()
		return nil, errExtension
	case err == nil:
		dialed.room, response.Body = math.MaxInt64, WebSocket{conn}
	case !errors.Is(err, websocket.ErrBadHandshake) || response.StatusCode == http.StatusSwitchingProtocols:
		return nil, err
	default:
		delete(response.Header, "Content-Length")
	}
	response.Request = r
	return response, nil
}

// dialSocket opens a connection that counts against maxSockets until it is closed.
func (t *Transport) dialSocket(ctx context.Context, network, address string) (*limitedConn, error) {
	if !acquire(t.sockets, t.config.SocketUsage) {
		return nil, fmt.Errorf("outbound: this node already has %d outbound WebSockets: close some", cap(t.sockets))
	}
	conn, err := t.transport.DialContext(ctx, network, address)
	if err != nil {
		<-t.sockets
		return nil, err
	}
	return &limitedConn{Conn: conn, release: sync.OnceFunc(func() { <-t.sockets }), room: maxHeaderBytes}, nil
}

// limitedConn is the connection of a WebSocket. It limits the size of the handshake, which the
// library does not.
type limitedConn struct {
	net.Conn

	release func() // undoes the count against maxSockets
	room    int64  // the bytes that may still be read
}

// Read implements net.Conn.
func (c *limitedConn) Read(p []byte) (int, error) {
	if c.room <= 0 {
		return 0, errHandshakeSize
	}
	n, err := c.Conn.Read(p)
	c.room -= int64(n)
	return n, err
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
