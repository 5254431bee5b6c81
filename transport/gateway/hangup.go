package gateway

import (
	"net"
	"time"
)

// hangup closes a client's connection when both sides have sent their Close frames, as
// RFC 6455 7.1.1 wants it of a server, or when the time for that is over. It is guarded by
// socket.mu.
type hangup struct {
	conn  net.Conn    // nil while the socket is pending
	timer *time.Timer // closes conn; nil until begin
	got   bool        // the peer's Close frame came
	sent  bool        // ours has left
	final bool        // the deadline is no longer extended
}

// begin closes the connection after limit, unless extended reports that it has reset the timer.
func (h *hangup) begin(limit time.Duration, extended func() bool) {
	conn := h.conn
	h.timer = time.AfterFunc(limit, func() {
		if !extended() {
			_ = conn.Close() // it is over either way
		}
	})
}

// within changes that bound, if there is one.
func (h *hangup) within(limit time.Duration) {
	if h.timer != nil {
		h.final = true
		h.timer.Reset(limit)
	}
}

// peerClosed notes the peer's Close frame.
func (h *hangup) peerClosed() {
	h.got = true
	if h.sent {
		h.within(0)
	}
}

// closeSent notes that ours has left.
func (h *hangup) closeSent() {
	h.sent = true
	if h.got {
		h.within(0)
	}
}

// finish returns the connection, which is to be closed now if nobody has yet. That is done
// without the lock: over TLS it writes to the client.
func (h *hangup) finish() net.Conn {
	h.timer.Stop()
	return h.conn
}
