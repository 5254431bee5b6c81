package gateway

import (
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Config bounds what sockets may cost. A zero field means its default.
type Config struct {
	// MessageBytes bounds a message from a client; a larger one closes its socket
	// with 1009. Default 8 MiB, at most MaxMessageBytes.
	MessageBytes int
	// WindowMessages and WindowBytes bound the messages of one socket that the
	// object has not acknowledged; at the bound the gateway stops reading from
	// the socket. They are kept until then, also while the object has no owner. One
	// message may be larger than WindowBytes. Defaults 128 and 256 KiB.
	WindowMessages int
	WindowBytes    int
	// QueueFrames, QueueBytes and StallTimeout define a slow consumer: a client that has more than
	// QueueFrames or QueueBytes queued and reads nothing for StallTimeout is closed with 1013. The
	// queue of a client that keeps reading is limited only by the memory budget. Defaults 1,024,
	// 4 MiB and 10 s.
	QueueFrames  int
	QueueBytes   int
	StallTimeout time.Duration

	// PingInterval is the time between two pings to each socket. A peer from
	// which nothing comes between two pings is taken for lost. Default 30 s.
	PingInterval time.Duration
	// CloseWait bounds a close from its start to the end of the connection: the
	// frames that still wait, the Close frame and the peer's answer. Default 5 s.
	CloseWait time.Duration
	// CloseSpread is the time over which a stopping gateway spreads the closes
	// of its sockets, so that not all clients come back at once. Default 1 s.
	CloseSpread time.Duration

	Events Events

	// Ledger counts what clients make the gateway hold. nil: one of its own.
	Ledger *membudget.Ledger
}

// Validate fills in defaults and reports every mistake.
func (c *Config) Validate() error {
	c.Events = c.Events.orNothing()
	connlimit.OwnLedger(&c.Ledger)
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
