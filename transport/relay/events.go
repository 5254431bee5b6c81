package relay

import (
	"errors"
	"os"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Events are optional hooks for metrics. They must not block.
type Events struct {
	SocketsGivenUp func(sockets int) // sockets were closed because their object had no owner
	LinkEnded      func(end End)     // an established link closed, at either end
	StreamsCut     func(streams int) // a link's queue overflowed
}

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

// CloseCause is the reason that a socket link closed.
type End uint8

// The possible causes.
const (
	Idle    End = iota // no socket needed it
	Closing            // this node is shutting down
	Silent             // missed heartbeats or a blocked write
	Broken             // closed by the peer or the network
	Garbled            // malformed or unsupported data
)

// String returns the metric label.
func (e End) String() string {
	return [...]string{"idle", "closing", "silent", "broken", "garbled"}[e]
}

// CloseCauses returns all causes.
func Ends() []End {
	return []End{Idle, Closing, Silent, Broken, Garbled}
}

var errLinkIdle = errors.New("transport: socket link is idle")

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
