package host

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Pending implements actor.Pending.
type Pending struct {
	ev   *event        // the parked continuation
	done chan struct{} // created by Await, closed by Resume; guarded by act.mu
}

// Pending implements actor.State.
func (s *State) Pending(ctx context.Context) (actor.Pending, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	by, err := act.holderLocked(ctx)
	if err != nil {
		return nil, err
	}
	if act.gate.parked >= actor.MaxPending {
		return nil, actor.ErrTooMuchPending
	}
	ev := by.running().continuation(act)
	act.gate.park(ev, sectionOf(ctx).live())
	return &Pending{ev: ev}, nil
}

// Resume implements actor.Pending.
func (p *Pending) Resume(f func(ctx context.Context)) {
	act := p.ev.act
	act.mu.Lock()
	if !p.ev.progress.parked || p.ev.body != nil || act.lifecycle.ended {
		act.mu.Unlock()
		return
	}
	if p.done != nil {
		close(p.done)
	}
	if f == nil {
		act.gate.unpark(p.ev)
		act.mu.Unlock()
		return
	}
	p.ev.body = func(ctx context.Context, ev *event) {
		if of := ev.progress.section; of != nil { // the continuation inherits the critical section
			ctx = context.WithValue(ctx, sectionKey{}, of)
		}
		f(ctx)
	}
	act.gate.mailbox.wait(p.ev)
	act.grantUntrackedAndUnlock()
}

// Await implements actor.Pending.
func (p *Pending) Await(ctx context.Context) error {
	act := p.ev.act
	act.mu.Lock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return err
	}
	if !p.ev.progress.parked || p.ev.body != nil {
		act.mu.Unlock()
		return nil
	}
	if p.done == nil {
		p.done = make(chan struct{})
	}
	ev.progress.awaiting, act.gate.hasAwaiters = true, true
	act.mu.Unlock()
	if _, err := act.yield(ctx); err != nil {
		return err
	}
	select {
	case <-p.done:
		return ev.reacquire()
	case <-act.lifecycle.done:
		return actor.ErrEnded
	}
}

// Done implements actor.Pending.
func (p *Pending) Done() <-chan struct{} { return p.ev.act.lifecycle.done }

// park registers an open event that waits without a goroutine.
func (g *inputGate) park(ev *event, of *criticalSection) {
	g.parked++
	now := time.Now()
	ev.progress = eventProgress{posted: now, began: now, yielded: true, parked: true, section: of}
	g.open.add(ev)
}

// unpark undoes park, and finishes the event if it has no body to run.
func (g *inputGate) unpark(ev *event) {
	g.parked--
	ev.progress.parked = false
	if ev.body == nil {
		ev.progress.finished = true
		g.open.remove(ev)
	}
}

// shareEffect attributes an effect to every event in Pending.Await: a sealed batch or, if batch is
// 0, a side effect.
func (g *inputGate) shareEffect(batch uint64) {
	if !g.hasAwaiters {
		return
	}
	g.hasAwaiters = false
	for ev := range g.open.all() {
		if !ev.progress.awaiting {
			continue
		}
		g.hasAwaiters = true
		if batch == 0 {
			ev.escaped = true
		} else {
			ev.addBatch(batch)
		}
	}
}
