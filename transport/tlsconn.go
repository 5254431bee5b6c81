package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"time"
)

// TLSBytes is the estimated memory that TLS adds to a connection: its keys, and buffers for small
// records. Larger buffers are charged when they are needed.
const TLSBytes = 24 << 10

// closeNotifyTimeout limits how long Close waits to send the TLS alert that ends a connection.
const closeNotifyTimeout = 10 * time.Millisecond

const plaintextResponse = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\n" +
	"This is an HTTPS server. Use https:// or wss://.\n"

// tlsConn is a client's TLS connection. It differs from a *tls.Conn in two ways that a public
// listener needs: net/http does not log its failed handshakes, and Close does not wait for a client
// that has stopped reading.
type tlsConn struct {
	*tls.Conn

	client *clientConn // the underlying connection
	input  *tlsInput
}

func newTLSConn(client *clientConn, config *tls.Config) *tlsConn {
	input := newTLSInput(client)
	return &tlsConn{Conn: tls.Server(input, config), client: client, input: input}
}

// ConnectionState completes the handshake. net/http calls it on the connection's goroutine, before
// it reads the first request. If the handshake fails, so does that read.
func (c *tlsConn) ConnectionState() tls.ConnectionState {
	_ = c.SetReadDeadline(time.Now().Add(c.client.listener.handshake)) // a failure shows up in the handshake
	err := c.Handshake()                                               //nolint:noctx // the deadline or Close ends it
	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok && plain.Conn != nil {
		_, _ = io.WriteString(plain.Conn, plaintextResponse) // fails only if the client is gone
	}
	c.input.progressed()
	return c.Conn.ConnectionState()
}

// Read implements net.Conn.
func (c *tlsConn) Read(p []byte) (int, error) {
	n, err := c.client.headers.read(c.client, c.Conn, p)
	if n > 0 {
		c.input.progressed()
	}
	return n, err
}

// Close implements net.Conn.
func (c *tlsConn) Close() error {
	c.client.closing.Store(true)
	return c.Conn.Close()
}

// CloseWrite half-closes the TCP connection as well; see clientConn.CloseWrite.
func (c *tlsConn) CloseWrite() error {
	return errors.Join(c.Conn.CloseWrite(), c.client.CloseWrite())
}
