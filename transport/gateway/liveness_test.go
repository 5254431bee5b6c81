package gateway

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// The pinger stops when the last socket closes, and restarts when another socket opens.
func TestPingerStopsWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		p := pinger{ctx: ctx, interval: time.Second, table: new(socketTable)}
		for range 2 {
			p.opened()
			p.opened()
			p.closed()
			time.Sleep(time.Minute)
			synctest.Wait()
			if !p.active {
				t.Error("the remaining socket is not checked")
			}
			p.closed()
			time.Sleep(time.Second)
			synctest.Wait()
			if p.active {
				t.Error("the pinger runs without sockets")
			}
		}
		p.opened()
		cancel()
		p.wait()
	})
}
