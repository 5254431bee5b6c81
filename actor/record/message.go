package record

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// InboundMessage is a socket message from a gateway that can resend it.
type InboundMessage struct {
	Object  actor.ID
	Socket  actor.SocketID
	Number  uint64
	Message actor.Message
	// Stale, if not nil, is called just before delivery. It returns true to drop the message
	// because an earlier one was lost and both will be resent.
	Stale func() bool
	// Lost is called at most once if the message may not have been applied because its activation
	// ended or failed to start. It is called before any later activation runs.
	Lost func(err error)
	// Hold receives changes in the number of message bytes that the host holds. If it is nil, the
	// host accounts for messages from local objects and the gateway for those from clients.
	Hold func(bytes int64)
}

// InboundClose is a client-side socket close from a gateway that can resend it.
type InboundClose struct {
	Object actor.ID
	Socket actor.SocketID
	Info   actor.CloseInfo
	Cause  error // a protocol error, or nil
	// Stale is as in InboundMessage.
	Stale func() bool
	// Lost is called at most once if the object may not have seen the close.
	Lost func(err error)
}
