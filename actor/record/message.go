package record

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// InboundMessage is a message of a socket whose gateway can send it again.
type InboundMessage struct {
	Object  actor.ID
	Socket  actor.SocketID
	Number  uint64
	Message actor.Message
	// Stale says, just before the message would take effect, that it must not:
	// one before it was lost, and both come again. nil: never.
	Stale func() bool
	// Lost is called, at most once, if the message may have had no effect: its
	// activation ended, or is not to be. It comes before any later activation runs.
	Lost func(err error)
	// Hold is told how many bytes of the message the host holds more, or fewer. nil: the
	// host's ledger has what objects of this node say, and gateways what clients do.
	Hold func(bytes int64)
}

// InboundClose is the end of the client's side of a socket whose gateway can tell it again.
type InboundClose struct {
	Object actor.ID
	Socket actor.SocketID
	Info   actor.CloseInfo
	Cause  error // a protocol error, or nil
	// Stale says, just before the object would hear of it, that it must not: a message
	// before it was lost, and both come again. nil: never.
	Stale func() bool
	// Lost is called, at most once, if the object may not have heard of it.
	Lost func(err error)
}
