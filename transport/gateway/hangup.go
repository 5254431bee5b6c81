package gateway

import (
	"net"
	"time"
)

// closeHandshake closes the connection once both Close frames have been sent (RFC 6455 7.1.1), or
// on timeout. It is guarded by socket.mu.
type closeHandshake struct {
	conn     net.Conn    // nil while the socket is pending
	timer    *time.Timer // closes conn; nil until begin
	received bool        // the client's Close frame has arrived
	sent     bool        // our Close frame has been written
	final    bool        // the deadline is no longer extended
}

// begin closes the connection after limit, unless extended reports that it has reset the timer.
func (h *closeHandshake) begin(limit time.Duration, extended func() bool) {
	conn := h.conn
	h.timer = time.AfterFunc(limit, func() {
		if !extended() {
			_ = conn.Close()
		}
	})
}

// closeWithin sets a final deadline, if begin has been called.
func (h *closeHandshake) closeWithin(limit time.Duration) {
	if h.timer != nil {
		h.final = true
		h.timer.Reset(limit)
	}
}

func (h *closeHandshake) peerClosed() {
	h.received = true
	if h.sent {
		h.closeWithin(0)
	}
}

func (h *closeHandshake) closeSent() {
	h.sent = true
	if h.received {
		h.closeWithin(0)
	}
}

// finish returns the connection. The caller closes it without the lock, because closing TLS can
// block.
func (h *closeHandshake) finish() net.Conn {
	h.timer.Stop()
	return h.conn
}
