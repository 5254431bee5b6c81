package relay

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const (
	// linkWindow is how many bytes of messages may be on their way to the objects of
	// another node, or wait there for their object. One message may be larger.
	linkWindow = 16 << 20
	// creditPatience is how long objects that do not get on may hold up others.
	creditPatience = time.Second
)

// credit bounds what a node sends to the owner at the other end of a link: without
// it all that its clients say would wait in the link's queue or at the owner, and
// everything at once after a break. What an object acknowledges makes room for more.
//
// Rooms take turns, a message each. The bound is no promise: when nothing was
// acknowledged for a while, what is under way does not count any more.
type credit struct {
	spawn func(func()) bool // of the relay's tasks

	mu      sync.Mutex // guards the following fields
	used    int        // bytes under way
	waiting []borrower // in the order of their turns
	waits   map[borrower]struct{}
	turn    borrower    // may go before those that wait
	waking  bool        // wake runs
	moved   bool        // something was given back since the timer was set
	timer   *time.Timer // nil: nobody waits
}

// borrower is a room that wants to send. pump has it send what it has, as far as it may.
type borrower interface{ pump() }

func newCredit(spawn func(func()) bool) *credit {
	return &credit{spawn: spawn, waits: make(map[borrower]struct{})}
}

// lend reports whether a room may send a message of size bytes now, besides those
// that it has under way. If not, the room is pumped when it is its turn.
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

// repay takes back what is not under way any more.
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

// wake has those who wait send for as long as there is credit.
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

// losePatience runs once in creditPatience while somebody waits.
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

// underWay returns the bytes that were lent and not repaid.
func (c *credit) underWay() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// close lets go those who wait: their way is over, and they look for another.
func (c *credit) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = nil
	clear(c.waits)
}
