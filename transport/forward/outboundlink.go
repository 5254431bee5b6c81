package forward

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// idleTime is how long a link may go without a new request. It is retired after once to twice that.
const idleTime = time.Minute

var errLinkRetired = errors.New("transport: request link was retired")

// outboundLink is the gateway's end of a request link. Only the gateway closes a working link, and
// only when the link has no requests, so a close never races with a request.
type outboundLink struct {
	// Immutable.
	client *Client
	node   string
	conn   *wire.MultiplexedConn
	epoch  time.Time     // time from which awaitingSince is measured; earlier than any send
	pong   chan struct{} // capacity 1
	ended  chan struct{} // closed when the connection is broken

	awaitingSince atomic.Int64           // when the oldest unanswered send happened; 0 if none
	publicURL     atomic.Pointer[string] // set by the first pong

	mu       sync.Mutex // guards the following fields; taken after Client.mu
	requests map[uint64]*outboundRequest
	last     uint64 // number of the latest request
	retired  bool   // the link accepts no new requests
}

func startOutboundLink(c *Client, node string, conn net.Conn) *outboundLink {
	l := &outboundLink{
		client: c, node: node, conn: wire.NewMultiplexedConn(conn, 0, heartbeat, c.budget, nil), epoch: time.Now().Add(-1),
		pong: make(chan struct{}, 1), ended: make(chan struct{}), requests: make(map[uint64]*outboundRequest),
	}
	c.tasks.Go(func() { l.conn.ReceiveLoop(l.handle) })
	c.tasks.Go(func() { l.conn.AbortWhen(c.ctx.Done(), problem.ErrClosed) })
	c.tasks.Go(func() {
		l.conn.SendLoop()
		l.failRequests() // not after ReceiveLoop, which may block in closing the connection
	})
	c.tasks.Go(func() { l.retireWhenUnwanted(link.DirectRoute(conn)) })
	return l
}

// retireWhenUnwanted retires the link when it is idle, or when a direct route can replace its tunnel.
func (l *outboundLink) retireWhenUnwanted(direct <-chan struct{}) {
	defer l.retire()
	for seen, used := uint64(0), true; used; {
		select {
		case <-time.After(idleTime):
		case <-direct:
			return
		case <-l.ended:
			return
		}
		l.mu.Lock()
		seen, used = l.last, l.last != seen || len(l.requests) > 0
		l.mu.Unlock()
	}
}

// retire makes new requests use another link, and closes this one when its requests have ended.
func (l *outboundLink) retire() {
	l.mu.Lock()
	l.retired = true
	l.closeIfDoneLocked()
	l.mu.Unlock()
	l.client.forget(l)
}

func (l *outboundLink) closeIfDoneLocked() {
	if l.retired && len(l.requests) == 0 {
		l.conn.Abort(errLinkRetired)
	}
}

func (l *outboundLink) usable() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.retired
}

func (l *outboundLink) failRequests() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retired = true
	for _, r := range l.requests {
		r.fail(l.conn.Cause)
	}
	close(l.ended)
}

// add gives a request its stream. If add fails, the request must not be sent.
func (l *outboundLink) add(r *outboundRequest) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retired || l.conn.Broken() {
		return errLinkRetired
	}
	l.last++
	r.conn, r.id.Gateway = l.conn, l.last
	l.requests[l.last] = r
	return nil
}

func (l *outboundLink) remove(r *outboundRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.requests, r.id.Gateway)
	l.closeIfDoneLocked()
}

// ping waits until the peer has answered a ping. Only one ping may be in progress.
func (l *outboundLink) ping(timeout <-chan time.Time) error {
	l.sent()
	l.conn.Send(wire.StreamID{}, []byte{wire.KindPing, wire.RequestVersion})
	select {
	case <-l.pong:
		return nil
	case <-l.ended:
		return l.conn.Cause
	case <-timeout:
		return errUnresponsive
	}
}

// sent records that the peer owes a message.
func (l *outboundLink) sent() {
	if l.awaitingSince.Load() == 0 {
		l.awaitingSince.CompareAndSwap(0, int64(time.Since(l.epoch)))
	}
}

// overdue reports whether the peer has been silent for long enough to be probed.
func (l *outboundLink) overdue() bool {
	since := l.awaitingSince.Load()
	return since != 0 && time.Since(l.epoch)-time.Duration(since) >= probeWait
}

// handle processes a message from the owner. It does not block.
func (l *outboundLink) handle(id wire.StreamID, message []byte) error {
	l.awaitingSince.Store(0)
	switch message[0] {
	case wire.KindPong:
		l.publicURL.Store(new(string(message[1:])))
		signal(l.pong)
	case wire.KindGoAway:
		l.retire()
	case wire.KindResponse, wire.KindError, wire.KindSegment, wire.KindWindow:
		l.mu.Lock()
		r := l.requests[id.Gateway]
		l.mu.Unlock()
		if r != nil { // otherwise the request was canceled
			return r.handle(message)
		}
	default:
		return fmt.Errorf("%w: unknown message kind %d from owner", wire.ErrProtocol, message[0])
	}
	return nil
}
