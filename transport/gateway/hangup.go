package gateway

import (
	"net"
	"time"
)

// closeHandshake closes the connection once both Close frames have been sent (RFC 6455 7.1.1), or
// on timeout. It is guarded by socket.mu.
type hangup struct {
	conn  net.Conn    // nil while the socket is pending
	timer *time.Timer // closes conn; nil until begin
	got   bool        // the client's Close frame has arrived
	sent  bool        // our Close frame has been written
	final bool        // the deadline is no longer extended
}

// begin closes the connection after limit, unless extended reports that it has reset the timer.
func (h *hangup) begin(limit time.Duration, extended func() bool) {
	conn := h.conn
	h.timer = time.AfterFunc(limit, func() {
		if !extended() {
			_ = conn.Close()
		}
	})
}

// closeWithin sets a final deadline, if begin has been called.
func (h *hangup) within(limit time.Duration) {
	if h.timer != nil {
		h.final = true
		h.timer.Reset(limit)
	}
}

func (h *hangup) peerClosed() {
	h.got = true
	if h.sent {
		h.within(0)
	}
}

func (h *hangup) closeSent() {
	h.sent = true
	if h.got {
		h.within(0)
	}
}

// finish returns the connection. The caller closes it without the lock, because closing TLS can
// block.
func (h *hangup) finish() net.Conn {
	h.timer.Stop()
	return h.conn
}
