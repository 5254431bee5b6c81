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
type farewell struct {
	wait time.Duration

	said  atomic.Pointer[time.Time] // nil until start
	quiet atomic.Int64              // connections without a request
}

const farewellPoll = 20 * time.Millisecond

func (f *farewell) say() {
	now := time.Now()
	f.said.CompareAndSwap(nil, &now)
}

func (f *farewell) isSaid() bool { return f.said.Load() != nil }

// connState counts idle connections. net/http serializes the calls for each connection.
func (f *farewell) connState(c net.Conn, state http.ConnState) {
	edge, ok := c.(*edgeConn)
	if !ok {
		return
	}
	quiet := state == http.StateNew || state == http.StateIdle
	switch {
	case quiet && !edge.quiet:
		f.quiet.Add(1)
	case !quiet && edge.quiet:
		f.quiet.Add(-1)
	}
	edge.quiet = quiet
}

// awaitIdle waits until no connection is idle, the grace period is over, or ctx is done.
func (f *farewell) settle(ctx context.Context) {
	said := f.said.Load()
	if said == nil {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, said.Add(f.wait))
	defer cancel()
	poll := time.NewTicker(farewellPoll)
	defer poll.Stop()
	for f.quiet.Load() > 0 {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}
