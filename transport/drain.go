package transport

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// connDrainer closes keep-alive connections gracefully. Closing an idle connection races with the
// client's next request, whose outcome would then be unknown. The server therefore first adds
// "Connection: close" to every response, and gives idle clients time to make a request.
type connDrainer struct {
	wait time.Duration

	startedAt atomic.Pointer[time.Time] // nil until start
	idle      atomic.Int64              // connections without a request
}

const drainPoll = 20 * time.Millisecond

func (d *connDrainer) start() {
	now := time.Now()
	d.startedAt.CompareAndSwap(nil, &now)
}

func (d *connDrainer) started() bool { return d.startedAt.Load() != nil }

// connState counts idle connections. net/http serializes the calls for each connection.
func (d *connDrainer) connState(c net.Conn, state http.ConnState) {
	client, ok := c.(*clientConn)
	if !ok {
		return
	}
	idle := state == http.StateNew || state == http.StateIdle
	switch {
	case idle && !client.idle:
		d.idle.Add(1)
	case !idle && client.idle:
		d.idle.Add(-1)
	}
	client.idle = idle
}

// awaitIdle waits until no connection is idle, the grace period is over, or ctx is done.
func (d *connDrainer) awaitIdle(ctx context.Context) {
	startedAt := d.startedAt.Load()
	if startedAt == nil {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, startedAt.Add(d.wait))
	defer cancel()
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	for d.idle.Load() > 0 {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}
