package host_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor/host"
)

// testClock is trusted unless it is ahead.
type testClock struct {
	aheadSince atomic.Pointer[time.Time]
	offset     atomic.Int64 // of Earliest from the time
}

func (c *testClock) Trusted() bool { return c.aheadSince.Load() == nil }

func (c *testClock) AheadSince() (since time.Time) {
	if p := c.aheadSince.Load(); p != nil {
		return *p
	}
	return since
}

func (c *testClock) Earliest() time.Time {
	return time.Now().Round(0).Add(time.Duration(c.offset.Load()))
}

func TestOverdueAlarmsWaitForTheClock(t *testing.T) {
	var d traceLog
	var clock testClock
	inBubbleOf(t, alarmClass(&d, nil), host.Config{Clock: &clock}, func(b *testNode) {
		b.get("/set?in=1m")
		clock.aheadSince.Store(new(time.Now().Add(2 * time.Minute)))
		advance(3 * time.Minute)
		d.want(t, "")
		clock.aheadSince.Store(nil)
		b.Host.ClockChanged()
		advance(time.Second)
		d.want(t, "3m0s#0")

		clock.aheadSince.Store(new(time.Now()))
		b.get("/set?in=2s") // by the doubted clock
		advance(2 * time.Second)
		d.want(t, "2s#0")
	})
}

func TestKeysAreNotSweptByUntrustedClock(t *testing.T) {
	var clock testClock
	inBubbleOf(t, behavior{serve: keyedRoutes().serve}.class(), host.Config{Clock: &clock, KeyTTL: time.Hour}, func(b *testNode) {
		count := func() int {
			n, err := b.Store().KeyCount()
			wantErr(t, "KeyCount", err, nil)
			return n
		}
		b.wantResponse("one", "/add", "1", false)
		stored := count()
		clock.aheadSince.Store(new(time.Now()))
		advance(2 * time.Hour)
		want(t, "records while the clock is not trusted", count(), stored)
		clock.aheadSince.Store(nil)
		b.Host.ClockChanged()
		advance(time.Second)
		want(t, "records afterwards", count(), 2) // the object, and its key
	})
}
