package actor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// Stub calls another object on any node. It is valid for the activation that created it. The calls
// of one stub arrive in the order in which they were started. Calls made through different stubs
// may arrive in any order.
type Stub interface {
	// ID returns the target's ID. It is zero if Err reports an error.
	ID() ID
	// Err returns ErrUnknownClass, ErrBadName or ErrBadID if the stub is invalid. Every call then fails
	// with that error, so most code need not check it.
	Err() error
	// Do is Start followed by Call.Response.
	Do(ctx context.Context, r *http.Request) (*http.Response, error)
	// Start starts a call. It does not yield. If the handler has written to storage, the call is
	// delayed until the handler yields or returns and those writes commit. The URL's host is ignored.
	// A body of known length up to 1 MiB is read at once; any other is streamed by another goroutine.
	Start(ctx context.Context, r *http.Request) (Call, error)
	// Send stores a one-way call, which commits or rolls back with the handler's other writes. It does not
	// yield. The durable calls from one object to another run one at a time, in the order in which they were
	// sent, whichever stubs were used. They carry the identity and the trace of ctx. A call that is being
	// retried delays only the later calls between the same two objects.
	Send(ctx context.Context, call DurableCall) error
	// Dial opens a WebSocket to the object. Unless the response has status 101, the socket is nil.
	Dial(ctx context.Context, r *http.Request) (ClientSocket, *http.Response, error)
	// StartDial is like Dial, but does not wait for the response. The socket becomes usable if the
	// response has status 101. If the call fails or returns another status, the socket is closed.
	StartDial(ctx context.Context, r *http.Request) (ClientSocket, Call, error)
}

// Call is an object call in progress.
type Call interface {
	// Response is a yield point that waits for the response headers. Reading a streamed body also
	// yields, and the body must be closed. A rejection means that the call did not run.
	// ErrOutcomeUnknown means that the call may have run; it is also returned if ctx expires.
	Response(ctx context.Context) (*http.Response, error)
	// Notify is the callback form of Response. It calls f on another goroutine, and f may read the
	// body. f may run after the activation has ended, but not after the node has stopped.
	Notify(f func(*http.Response, error))
	// Cancel stops waiting for the response. The target may still run the call. Any goroutine may use it.
	Cancel()
}

// ClientSocket is the client end of a WebSocket between two objects. It closes with the activation
// that opened it.
type ClientSocket interface {
	// Receive returns the next message, and is a yield point if it has to wait. After the last
	// message it returns a *SocketClosedError.
	Receive(ctx context.Context) (Message, error)
	// Listen is the callback form of Receive. It runs receive as a separate event for each message,
	// in order. When the socket closes, receive runs once more with a *SocketClosedError. Calls to
	// Listen after the first are ignored.
	Listen(ctx context.Context, receive func(ctx context.Context, m Message, err error)) error
	// Send queues a message and never waits, so a fast sender should call Drain for backpressure.
	// If the queue exhausts the node's memory budget, the socket is closed with code 1013.
	Send(ctx context.Context, m Message) error
	// Drain waits until the receiver has admitted all messages sent so far, or the socket is closed.
	// It is a yield point if it has to wait.
	Drain(ctx context.Context) error
	// Close closes the socket after the queued messages.
	Close(ctx context.Context, code int, reason string) error
}

// SocketClosedError reports how a [ClientSocket] was closed.
type SocketClosedError struct {
	Code   int
	Reason string
}

// Error implements error.
func (e *SocketClosedError) Error() string {
	return fmt.Sprintf("actor: the socket was closed: %d %s", e.Code, e.Reason)
}

// IsSocketClosed reports whether err wraps a [SocketClosedError], and returns its code and reason.
func IsSocketClosed(err error) (code int, reason string, ok bool) {
	if closed, ok := errors.AsType[*SocketClosedError](err); ok {
		return closed.Code, closed.Reason, true
	}
	return 0, "", false
}
