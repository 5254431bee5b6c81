package actor

import (
	"context"
	"encoding/hex"
	"log/slog"
	"net/http"
)

// ID identifies an object. The first 16 bytes are either random or derived from the object's name.
// The rest is a MAC that binds them to the class and the cluster.
type ID [32]byte

// String returns 64 hexadecimal digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// State gives an object its identity, storage and sockets, and controls its input gate. It is valid
// for one activation; afterwards its methods return [ErrEnded].
type State interface {
	// ID returns the object's ID.
	ID() ID
	// Class returns the name of the object's class.
	Class() string
	// Name returns the object's name. The name is empty for an object with a unique ID. It is also
	// empty for a named object that has stored nothing and was addressed only by ID.
	Name() string
	// Log returns a logger that adds the class and ID to each entry.
	Log() *slog.Logger
	// Storage returns the object's private storage.
	Storage() Storage
	// Namespace returns the objects of a class, or ErrUnknownClass.
	Namespace(class string) (Namespace, error)

	// AcceptSocket accepts the WebSocket upgrade that r requests. The handshake completes when the
	// handler's writes have committed. w must not be written to afterwards.
	AcceptSocket(w http.ResponseWriter, r *http.Request, opt SocketOptions) (Socket, error)
	// Sockets returns the open sockets with the tag, or all if tag is empty, newest first.
	Sockets(ctx context.Context, tag string) ([]Socket, error)
	// Broadcast is Socket.Send for all sockets that the options select. It costs one frame per node,
	// not per socket.
	Broadcast(ctx context.Context, message Message, opt BroadcastOptions) error
	// SetAutoReply sets the automatic reply for all sockets of the object. nil removes it.
	SetAutoReply(ctx context.Context, reply *AutoReply) error
	// AutoReply returns the automatic reply, or nil.
	AutoReply(ctx context.Context) (*AutoReply, error)

	// Outside runs f, which calls an external service, and lets other events run meanwhile. Inside f,
	// storage, sockets and stubs return ErrNotInHandler. Outside returns f's error.
	//
	// f starts when all earlier writes have committed, together with the idempotency key or message
	// number of the handler. Neither a retry nor a redelivery runs f again.
	Outside(ctx context.Context, f func(ctx context.Context) error) error
	// Yield runs wait with the input gate open, without waiting for earlier writes to commit. wait
	// must have no side effects: it may sleep, compute or read. A message whose handler has only
	// yielded is redelivered after a failover.
	Yield(ctx context.Context, wait func()) error
	// WaitUntil queues f as a separate event, for which the response does not wait. It keeps the
	// object in memory for up to 15 minutes, but is lost with the activation: use an alarm for work
	// that must happen. It may return ErrMailboxFull.
	WaitUntil(ctx context.Context, f func(ctx context.Context)) error
	// Pending registers an asynchronous operation, such as a timer, that completes in a later event.
	// It keeps the object in memory for up to 15 minutes. Beyond MaxPending operations it returns
	// ErrTooMuchPending.
	Pending(ctx context.Context) (PendingOperation, error)

	// BlockConcurrencyWhile runs f as a critical section: no other event runs, even at yield points.
	// If f fails, panics or takes more than 30 s, the activation ends. Calls may be nested.
	BlockConcurrencyWhile(ctx context.Context, f func(ctx context.Context) error) error
	// Block opens a critical section that may span several events. Until end is called, only code that uses the
	// returned context may run. That includes the completions of operations registered with that context.
	//
	// Any goroutine may call end; only the first call counts. The object is reset if end receives an
	// error or the section lasts longer than 30 s. Sections nest up to MaxBlocks deep. If the
	// constructor leaves a section open, the object starts once that section ends.
	Block(ctx context.Context) (inside context.Context, end func(error), err error)

	// Abort ends the activation and the calling goroutine; deferred functions run. Writes since the
	// last yield point are discarded, unless the last of them is Storage.DeleteAll. An object can
	// therefore delete itself by calling DeleteAll and then Abort. Hibernatable sockets stay open, and
	// the next event starts a new activation.
	Abort(ctx context.Context, opt AbortOptions)
	// Reset ends the activation from any goroutine. Open requests fail with an ErrAborted that wraps
	// reason. The handler that holds the input gate counts as failed; other messages that have had no
	// effect are redelivered.
	Reset(reason error)
}

// AbortOptions configure [State.Abort].
type AbortOptions struct {
	Reason    error // is logged and passed to calling objects, but not to clients
	DropAlarm bool  // do not retry the running alarm
}

// PendingOperation is an asynchronous operation, such as a timer, that completes in a later event.
// See [State.Pending].
type PendingOperation interface {
	// Resume completes the operation and queues f, if not nil, as an event. Capacity was reserved up
	// front, so it succeeds even when the mailbox is full. Any goroutine may call it. Only the first
	// call counts, and f does not run if the activation ends first.
	Resume(f func(ctx context.Context))
	// Await is a yield point that waits for Resume. Use it when other events produce the handler's result.
	// If the activation fails after any of those events had an effect, the handler's outcome is unknown.
	Await(ctx context.Context) error
	// Done is closed when the activation ends.
	Done() <-chan struct{}
}
