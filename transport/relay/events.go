package relay

import (
	"errors"
	"os"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Events are optional functions that a Relay calls as things happen: the seam for
// metrics. They must not block.
type Events struct {
	SocketsGivenUp func(sockets int) // no owner was found for their object: they are closed
	LinkEnded      func(end End)     // either end of a socket link that was up
	StreamsCut     func(streams int) // a gateway is so far behind objects here that it has to attach them again
}

// orNothing returns e with functions that do nothing in the place of those that are missing.
func (e Events) orNothing() Events {
	if e.SocketsGivenUp == nil {
		e.SocketsGivenUp = func(int) {}
	}
	if e.LinkEnded == nil {
		e.LinkEnded = func(End) {}
	}
	if e.StreamsCut == nil {
		e.StreamsCut = func(int) {}
	}
	return e
}

// End is why a socket link ended.
type End uint8

// Ends of a socket link.
const (
	Idle    End = iota // no socket needed it
	Closing            // this node stops
	Silent             // nothing came for several beats, or nothing could be sent
	Broken             // the peer closed it, or the network did
	Garbled            // it carried what this version does not understand
)

// String returns the end's name as it stands in metrics.
func (e End) String() string {
	return [...]string{"idle", "closing", "silent", "broken", "garbled"}[e]
}

// Ends returns all of them.
func Ends() []End {
	return []End{Idle, Closing, Silent, Broken, Garbled}
}

// errLinkIdle ends links that no socket needs.
var errLinkIdle = errors.New("transport: the socket link is not used")

// endOf returns why a socket link ended that broke for that cause.
func endOf(cause error) End {
	switch {
	case errors.Is(cause, errLinkIdle):
		return Idle
	case errors.Is(cause, problem.ErrClosed):
		return Closing
	case errors.Is(cause, os.ErrDeadlineExceeded):
		return Silent
	case errors.Is(cause, wire.ErrGarbled):
		return Garbled
	default:
		return Broken
	}
}
