package relay

import (
	"errors"
	"os"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// MetricHooks are optional hooks for metrics. They must not block.
type MetricHooks struct {
	OwnerTimedOut func(sockets int)        // sockets were closed because their object had no owner
	LinkClosed    func(end LinkCloseCause) // an established link closed, at either end
	StreamsReset  func(streams int)        // a link's queue overflowed
}

func (e MetricHooks) withDefaults() MetricHooks {
	if e.OwnerTimedOut == nil {
		e.OwnerTimedOut = func(int) {}
	}
	if e.LinkClosed == nil {
		e.LinkClosed = func(LinkCloseCause) {}
	}
	if e.StreamsReset == nil {
		e.StreamsReset = func(int) {}
	}
	return e
}

// LinkCloseCause is the reason that a socket link closed.
type LinkCloseCause uint8

// The possible causes.
const (
	Idle          LinkCloseCause = iota // no socket needed it
	Closing                             // this node is shutting down
	TimedOut                            // missed heartbeats or a blocked write
	Broken                              // closed by the peer or the network
	ProtocolError                       // malformed or unsupported data
)

// String returns the metric label.
func (e LinkCloseCause) String() string {
	return [...]string{"idle", "closing", "timeout", "broken", "protocol_error"}[e]
}

// CloseCauses returns all causes.
func CloseCauses() []LinkCloseCause {
	return []LinkCloseCause{Idle, Closing, TimedOut, Broken, ProtocolError}
}

var errLinkIdle = errors.New("transport: socket link is idle")

func closeCauseOf(cause error) LinkCloseCause {
	switch {
	case errors.Is(cause, errLinkIdle):
		return Idle
	case errors.Is(cause, problem.ErrClosed):
		return Closing
	case errors.Is(cause, os.ErrDeadlineExceeded):
		return TimedOut
	case errors.Is(cause, wire.ErrProtocol):
		return ProtocolError
	default:
		return Broken
	}
}

// Stats describes a relay's current state. The fields are not read atomically.
type Stats struct {
	OutboundStreams      int // streams from local gateways
	SocketsAwaitingOwner int // connected sockets without a route
	OwnerLinks           int // links to owners on other nodes
	GatewayLinks         int // links from gateways on other nodes
	QueuedBytes          int // bytes in the send queues of all links
	InFlightBytes        int // size of the messages that remote objects have not acknowledged
	InboundStreams       int // streams to local objects
}

// Stats returns the current statistics. Its cost is linear in the number of streams.
func (rl *Relay) Stats() (s Stats) {
	for _, st := range rl.streams.all() {
		s.OutboundStreams++
		s.SocketsAwaitingOwner += st.awaitingOwner()
	}
	s.InboundStreams = rl.local.receiver.streamCount()
	rl.links.addStats(&s)
	rl.mu.Lock()
	defer rl.mu.Unlock()
	for l := range rl.inbound {
		if !l.Broken() {
			s.GatewayLinks++
			s.InboundStreams += l.receiver.streamCount()
			s.QueuedBytes += l.Queue.Size()
		}
	}
	return s
}
