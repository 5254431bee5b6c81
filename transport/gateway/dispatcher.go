package gateway

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Dispatcher delivers requests and messages to objects. It must be safe for concurrent use.
type Dispatcher interface {
	// Dispatch runs a request on the object and writes the response to w. If it returns an error,
	// nothing was written. A failure after the headers panics with http.ErrAbortHandler. It returns
	// soon after r's context is done.
	//
	// A non-zero socket marks a WebSocket request. If the object accepts it, the gateway receives
	// FrameOpen, and then Dispatch calls w.WriteHeader(101).
	Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error

	// Message submits a socket's next message. Sequence numbers start at 1. The acknowledgement
	// arrives later as a FrameAck. Message blocks only while the object's mailbox is full and ctx
	// is not done. After an error, the gateway submits no further message from the socket.
	Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error

	// SocketClosed reports that an accepted socket has closed. It is called once, after the last
	// Message, unless the object closed the socket. cause is the protocol error, if any.
	SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error)
}
