package raftnet

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A peer has one connection of each kind, and none after close.
func TestInboundConns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newInboundConns()
		var open atomic.Int64
		accept := func(kind wire.ConnKind) {
			near, far := net.Pipe()
			t.Cleanup(func() { far.Close() })
			a.serve(near, func(conn net.Conn) {
				a.replace(inboundKey{"b", kind}, conn)
				open.Add(1)
				_, _ = conn.Read(make([]byte, 1)) // until it is closed
				open.Add(-1)
			})
			synctest.Wait()
		}
		for _, kind := range []wire.ConnKind{wire.ConnControl, wire.ConnAppends, wire.ConnControl} {
			accept(kind)
		}
		if open.Load() != 2 || len(a.conns) != 2 {
			t.Errorf("%d connections are served and %d known, want 2", open.Load(), len(a.conns))
		}
		a.close()
		a.wait()
		accept(wire.ConnControl)
		if open.Load() != 0 || len(a.conns) != 0 || len(a.newest) != 0 {
			t.Errorf("%d connections are served after the end, %d known", open.Load(), len(a.conns))
		}
	})
}
