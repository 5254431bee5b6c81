package gateway

import (
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor/channels"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Config configures a Gateway. Zero values select the defaults.
type Config struct {
	// MessageBytes limits the size of a client's message. A larger message closes the socket with
	// code 1009. The default is 8 MiB, and the maximum is link.MaxMessageBytes.
	MessageBytes int
	// WindowMessages and WindowBytes limit a socket's unacknowledged messages. At the limit the
	// gateway stops reading, which applies backpressure. A single message may exceed WindowBytes.
	// Defaults 128 and 256 KiB.
	WindowMessages int
	WindowBytes    int
	// QueueFrames, QueueBytes and StallTimeout define a slow consumer: a client that has more than
	// QueueFrames or QueueBytes queued and reads nothing for StallTimeout is closed with 1013. The
	// queue of a client that keeps reading is limited only by the memory budget. Defaults 1,024,
	// 4 MiB and 10 s.
	QueueFrames  int
	QueueBytes   int
	StallTimeout time.Duration

	// PingInterval is the time between pings. A client that sends nothing between two pings is
	// disconnected. Default 30 s.
	PingInterval time.Duration
	// CloseWait is how long a closing socket may go without progress before its connection is
	// closed. During shutdown, progress does not extend the wait. Default 5 s.
	CloseWait time.Duration
	// CloseSpread is the period over which shutdown closes the sockets, so that clients do not all
	// reconnect at once. Default 1 s.
	CloseSpread time.Duration

	Events MetricHooks

	// Channels is the base of the hub's configuration. The gateway sets its exported fields.
	Channels channels.Config

	// Budget is the node's memory budget. If nil, the gateway creates its own.
	Budget *membudget.Budget
}

// Validate fills in defaults and reports all invalid fields.
func (c *Config) Validate() error {
	c.Events = c.Events.withDefaults()
	connlimit.DefaultBudget(&c.Budget)
	errs := []error{
		connlimit.Default(&c.MessageBytes, 8<<20, "MessageBytes"),
		connlimit.Default(&c.WindowMessages, 128, "WindowMessages"),
		connlimit.Default(&c.WindowBytes, 256<<10, "WindowBytes"),
		connlimit.Default(&c.QueueFrames, 1024, "QueueFrames"),
		connlimit.Default(&c.QueueBytes, 4<<20, "QueueBytes"),
		connlimit.Default(&c.StallTimeout, 10*time.Second, "StallTimeout"),
		connlimit.Default(&c.PingInterval, 30*time.Second, "PingInterval"),
		connlimit.Default(&c.CloseWait, 5*time.Second, "CloseWait"),
		connlimit.Default(&c.CloseSpread, time.Second, "CloseSpread"),
	}
	if c.MessageBytes > link.MaxMessageBytes {
		errs = append(errs, fmt.Errorf("transport: MessageBytes %d: want at most %d", c.MessageBytes, link.MaxMessageBytes))
	}
	return errors.Join(errs...)
}

// MetricHooks are optional hooks for metrics. They must not block.
type MetricHooks struct {
	SocketOpened  func(class string)
	SocketClosed  func(class string, code int) // the code received or sent, or 1006
	SlowConsumer  func()                       // a socket was closed because its client stopped reading
	SocketStalled func()                       // a socket was closed because a message arrived too slowly
	MessageIn     func(bytes int)              // a message was passed to the object
	AutoReplied   func()
	SessionMoved  func()                  // see Gateway.MoveSessions
	FramesOut     func(frames, bytes int) // frames were sent to one socket in a single write
}

func (e MetricHooks) withDefaults() MetricHooks {
	nothing := func() {}
	if e.SocketOpened == nil {
		e.SocketOpened = func(string) {}
	}
	if e.SocketClosed == nil {
		e.SocketClosed = func(string, int) {}
	}
	if e.SlowConsumer == nil {
		e.SlowConsumer = nothing
	}
	if e.SocketStalled == nil {
		e.SocketStalled = nothing
	}
	if e.MessageIn == nil {
		e.MessageIn = func(int) {}
	}
	if e.AutoReplied == nil {
		e.AutoReplied = nothing
	}
	if e.SessionMoved == nil {
		e.SessionMoved = nothing
	}
	if e.FramesOut == nil {
		e.FramesOut = func(int, int) {}
	}
	return e
}
