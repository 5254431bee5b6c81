package gateway

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// clientLiveness detects dead clients and stalled messages. The reader updates it and the pinger checks
// it, without a lock.
type clientLiveness struct {
	message atomic.Int32 // state of the incoming message
	active  atomic.Bool  // the client was active since the last check
	busy    atomic.Bool  // the reader waits for the object, not for the client

	pinged bool // a ping has been sent; accessed only by the pinger
}

// States of the incoming message.
const (
	messageNone        = iota
	messageProgressing // made progress since the last check
	messageUnchanged   // no progress since the last check
)

type livenessResult uint8

const (
	alive   livenessResult = iota
	stalled                // the incoming message made too little progress
	silent                 // nothing received since the last ping
)

func (p *clientLiveness) messageProgressed() { p.message.Store(messageProgressing) }

func (p *clientLiveness) messageDone() { p.message.Store(messageNone) }

func (p *clientLiveness) touch() { p.active.Store(true) }

// pause suspends the checks while the reader waits for the object.
func (p *clientLiveness) pause() { p.busy.Store(true) }

func (p *clientLiveness) resume() {
	p.active.Store(true) // set before busy is cleared, so that the pinger does not count the wait as silence
	p.busy.Store(false)
}

// check returns the client's state. The pinger calls it once per interval unless p is paused.
func (p *clientLiveness) check() livenessResult {
	if !p.message.CompareAndSwap(messageProgressing, messageUnchanged) && p.message.Load() == messageUnchanged {
		return stalled
	}
	if heard := p.active.Swap(false); p.pinged && !heard {
		return silent
	}
	p.pinged = true
	return alive
}

// pinger checks every socket once per interval, one table slot at a time. This spreads out the
// pings and needs no timer per socket. Its goroutine runs only while there are sockets.
type pinger struct {
	ctx      context.Context
	interval time.Duration
	table    *socketTable

	running sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	open   int        // number of sockets
	active bool
}

// opened increments the socket count. It must not be called after pinger.wait.
func (p *pinger) opened() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open++
	if !p.active {
		p.active = true
		p.running.Go(p.run)
	}
}

func (p *pinger) closed() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
}

func (p *pinger) run() {
	tick := time.NewTicker(p.interval / tableSlots)
	defer tick.Stop()
	for slot := 0; ; slot = (slot + 1) % tableSlots {
		select {
		case <-tick.C:
		case <-p.ctx.Done():
			return
		}
		if p.stopIfIdle() {
			return
		}
		for _, s := range p.table.slots[slot].list() {
			s.checkLiveness()
		}
	}
}

// stopIfIdle reports whether run should return because there are no sockets.
func (p *pinger) stopIfIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.active = p.open > 0
	return !p.active
}

func (p *pinger) wait() { p.running.Wait() }
