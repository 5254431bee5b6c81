package actor

import (
	"context"
	"time"
)

// AlarmHandler is implemented by objects that use an alarm. Alarm runs at least once for each alarm
// that comes due. After an error, panic or timeout, the alarm is retried up to 6 times and then
// dropped. The delay between retries doubles from 2 s to 64 s, plus jitter.
type AlarmHandler interface {
	Alarm(ctx context.Context, info AlarmInfo) error
}

// AlarmInfo describes the alarm that is running.
type AlarmInfo struct {
	Scheduled  time.Time // the time passed to SetAlarm
	RetryCount int       // the number of earlier failed runs
}

// SocketMessageHandler is implemented by objects that receive WebSocket messages. The messages of one
// socket are handled one at a time, in order; different sockets interleave at yield points. A
// returned error is only logged. If an object lacks this method, a message closes its socket with 1003.
//
// After a failover a message is redelivered unless its handler has written or made an outgoing call
// that is not [Repeatable]. A handler that does all of its writing between two yield points therefore takes
// effect exactly once.
type SocketMessageHandler interface {
	SocketMessage(ctx context.Context, socket Socket, message Message) error
}

// SocketCloseHandler is implemented by objects that want to know when a client closes its socket or
// loses its connection. SocketClose is not called for sockets that the object itself has closed.
// When it runs, the socket is no longer in [State.Sockets], and Send fails.
type SocketCloseHandler interface {
	SocketClose(ctx context.Context, socket Socket, info CloseInfo) error
}

// SocketDropHandler is implemented by objects that want to know when a session has lost its connection.
// The socket stays open for [Class.ResumeWindow], and SocketResume or SocketClose follows.
//
// SocketDrop runs after the connection's last message, as soon as the client's node notices the loss. If
// that node fails, it runs within 6 s, or when a hibernating object is next activated. It may run again in
// a later activation, as after a failover, so that state in memory can be rebuilt.
type SocketDropHandler interface {
	SocketDrop(ctx context.Context, socket Socket) error
}

// SocketResumeHandler is implemented by objects that want to know when a session continues. The writes of
// SocketResume up to its first yield point commit with the resume. If the client was quicker than its
// node, no SocketDrop has come before.
type SocketResumeHandler interface {
	SocketResume(ctx context.Context, socket Socket) error
}

// SocketErrorHandler is implemented by objects that want to know of protocol errors: an oversized
// message, invalid UTF-8 or a malformed frame. SocketClose is called next, in the same event.
type SocketErrorHandler interface {
	SocketError(ctx context.Context, socket Socket, err error) error
}

// BeforeDeactivateHandler is implemented by objects that keep state in memory and want to save it
// before a planned deactivation. BeforeDeactivate is the last event of the activation: no handler or
// timer runs after it. It may use storage and sockets, and the next activation, on any node, reads
// its writes. If it writes, the messages handled before it are not redelivered.
//
// It is limited to [DeactivateTimeout]. Calls to other objects may not finish in that time, because
// those objects may be moving too, so write first. Timers and calls that earlier events have started
// do not continue, so it must not wait for them. A returned error is logged and keeps the writes.
// It is not called after a crash, a failover, a panic or Abort, and its writes can be lost like any
// others if the node fails before they commit.
type BeforeDeactivateHandler interface {
	BeforeDeactivate(ctx context.Context, reason DeactivationReason) error
}

// DeactivationReason says why an activation is about to end.
type DeactivationReason string

// Reasons for a planned deactivation.
const (
	ReasonIdle     DeactivationReason = "idle"     // the object is evicted from memory
	ReasonMove     DeactivationReason = "move"     // a drain or rebalance hands its shard to another node
	ReasonReload   DeactivationReason = "reload"   // it restarts on this node, as in a deployment
	ReasonShutdown DeactivationReason = "shutdown" // the node stops and no other node has taken the shard
)

// AfterDeactivateHandler is implemented by objects that hold external resources. AfterDeactivate is called
// once, when the activation has ended and all its handlers have returned; cause is nil if the object was
// idle. It cannot use storage, and the next activation may already be running. It is not called if
// the process exits.
type AfterDeactivateHandler interface {
	AfterDeactivate(cause error)
}
