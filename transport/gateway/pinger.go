package gateway

import (
	"context"
	"sync"
	"time"
)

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

// opened counts a socket. It must not be called after wait.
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
