package raftnet

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A peer has one connection for each use, and none after the end.
func TestAcceptedConns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAcceptedConns()
		var open atomic.Int64
		accept := func(use wire.LaneUse) {
			near, far := net.Pipe()
			t.Cleanup(func() { far.Close() })
			a.serve(near, func(conn net.Conn) {
				a.replace(inboundKey{"b", use}, conn)
				open.Add(1)
				_, _ = conn.Read(make([]byte, 1)) // until it is closed
				open.Add(-1)
			})
			synctest.Wait()
		}
		for _, use := range []wire.LaneUse{wire.LaneControl, wire.LaneAppends, wire.LaneControl} {
			accept(use)
		}
		if open.Load() != 2 || len(a.conns) != 2 {
			t.Errorf("%d connections are served and %d known, want 2", open.Load(), len(a.conns))
		}
		a.close()
		a.wait()
		accept(wire.LaneControl)
		if open.Load() != 0 || len(a.conns) != 0 || len(a.newest) != 0 {
			t.Errorf("%d connections are served after the end, %d known", open.Load(), len(a.conns))
		}
	})
}
