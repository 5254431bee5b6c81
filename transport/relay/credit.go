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
	creditPatience = time.Second
)

// flowControl limits the unacknowledged messages on a link, so that neither the link's queue nor
// the owner fills up.
//
// Waiting streams take turns, one message each. The limit is soft: it is reset if nothing has been
// acknowledged for windowStallTimeout.
type credit struct {
	spawn func(func()) bool

	mu      sync.Mutex // guards the following fields
	used    int        // bytes in flight
	waiting []borrower // FIFO
	waits   map[borrower]struct{}
	turn    borrower    // may bypass the waiting streams
	waking  bool        // wake is running
	moved   bool        // bytes were released since the timer was set
	timer   *time.Timer // nil if no stream is waiting
}

// flusher is a stream that waits for the window.
type borrower interface{ pump() }

func newCredit(spawn func(func()) bool) *credit {
	return &credit{spawn: spawn, waits: make(map[borrower]struct{})}
}

// acquire reports whether a stream with inFlight bytes outstanding may send size more. If not, the
// stream is flushed when its turn comes.
func (c *credit) lend(r borrower, size, underWay int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if underWay+size > wire.RoomWindow && (c.used >= linkWindow || len(c.waiting) > 0 && c.turn != r) {
		if _, waits := c.waits[r]; !waits {
			c.waits[r] = struct{}{}
			c.waiting = append(c.waiting, r)
		}
		if c.timer == nil {
			c.moved = false
			c.timer = time.AfterFunc(creditPatience, c.losePatience)
		}
		return false
	}
	if c.turn == r {
		c.turn = nil
	}
	c.used += size
	return true
}

func (c *credit) repay(size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used, c.moved = max(0, c.used-size), true
	c.wakeLocked()
}

func (c *credit) wakeLocked() {
	if !c.waking && len(c.waiting) > 0 && c.used < linkWindow {
		c.waking = c.spawn(c.wake)
	}
}

// wake flushes waiting streams while the window has room.
func (c *credit) wake() {
	for {
		c.mu.Lock()
		if len(c.waiting) == 0 || c.used >= linkWindow {
			c.waking = false
			c.mu.Unlock()
			return
		}
		r := c.waiting[0]
		c.waiting[0], c.waiting = nil, c.waiting[1:]
		delete(c.waits, r)
		c.turn = r
		c.mu.Unlock()
		r.pump()
	}
}

// checkStall runs every windowStallTimeout while a stream is waiting.
func (c *credit) losePatience() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) == 0 {
		c.timer = nil
		return
	}
	if !c.moved {
		c.used = 0
	}
	c.moved = false
	c.timer.Reset(creditPatience)
	c.wakeLocked()
}

func (c *credit) underWay() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// close drops the waiting streams, which will reattach elsewhere.
func (c *credit) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = nil
	clear(c.waits)
}
