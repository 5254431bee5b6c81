package relay

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const (
	// linkWindow limits the bytes of unacknowledged messages on a link. One message may exceed it.
	linkWindow = 16 << 20
	// windowStallTimeout is how long stalled objects may block other objects' messages.
	windowStallTimeout = time.Second
)

// flowControl limits the unacknowledged messages on a link, so that they cannot pile up in the
// link's queue or in the owner's memory.
//
// Waiting streams take turns, one message each. If nothing is acknowledged for windowStallTimeout,
// the count of bytes in flight is reset to zero, so that sending can continue.
type flowControl struct {
	spawn func(func()) bool

	mu         sync.Mutex     // guards the following fields
	used       int            // bytes in flight
	waiting    []windowWaiter // FIFO
	waits      map[windowWaiter]struct{}
	turn       windowWaiter // the stream just woken, which may send ahead of the waiting ones
	waking     bool         // wake is running
	progressed bool         // bytes were released since the timer was set
	timer      *time.Timer  // nil if no stream is waiting
}

type windowWaiter interface{ flush() }

func newFlowControl(spawn func(func()) bool) *flowControl {
	return &flowControl{spawn: spawn, waits: make(map[windowWaiter]struct{})}
}

// acquire reserves size bytes of the window for a stream that has inFlight bytes unacknowledged. If
// the stream must wait, acquire reports false, and st.flush is called when there is room.
func (c *flowControl) acquire(st windowWaiter, size, inFlight int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if inFlight+size > wire.MinStreamWindow && (c.used >= linkWindow || len(c.waiting) > 0 && c.turn != st) {
		if _, waits := c.waits[st]; !waits {
			c.waits[st] = struct{}{}
			c.waiting = append(c.waiting, st)
		}
		if c.timer == nil {
			c.progressed = false
			c.timer = time.AfterFunc(windowStallTimeout, c.checkStall)
		}
		return false
	}
	if c.turn == st {
		c.turn = nil
	}
	c.used += size
	return true
}

func (c *flowControl) release(size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used, c.progressed = max(0, c.used-size), true
	c.wakeLocked()
}

func (c *flowControl) wakeLocked() {
	if !c.waking && len(c.waiting) > 0 && c.used < linkWindow {
		c.waking = c.spawn(c.wake)
	}
}

// wake flushes waiting streams while the window has room.
func (c *flowControl) wake() {
	for {
		c.mu.Lock()
		if len(c.waiting) == 0 || c.used >= linkWindow {
			c.waking = false
			c.mu.Unlock()
			return
		}
		st := c.waiting[0]
		c.waiting[0], c.waiting = nil, c.waiting[1:]
		delete(c.waits, st)
		c.turn = st
		c.mu.Unlock()
		st.flush()
	}
}

// checkStall resets the window if streams are waiting and no bytes were released since it last ran.
func (c *flowControl) checkStall() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) == 0 {
		c.timer = nil
		return
	}
	if !c.progressed {
		c.used = 0
	}
	c.progressed = false
	c.timer.Reset(windowStallTimeout)
	c.wakeLocked()
}

func (c *flowControl) inFlight() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// close drops the waiting streams, which will reattach elsewhere.
func (c *flowControl) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = nil
	clear(c.waits)
}
