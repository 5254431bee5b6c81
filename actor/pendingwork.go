package actor

import (
	"context"
	"time"
)

// MaxPending is how much pending work an object may have at a time, see [State.Pending].
const MaxPending = 10_000

// Pending is work that goes on outside of an object: a request to another service, a timer. No
// goroutine of the object waits for it. See [State.Pending].
type Pending struct {
	ev   *event        // its end
	done chan struct{} // closed by Resume; nil until somebody waits. Guarded by act.mu
}

// Pending notes that the event has begun some work outside, whose end will be an event of its
// own. The event need not wait for it. The work keeps the object in memory for up to 15 min.
// It is bounded now, by [ErrTooMuchPending], so that its end never is: a full mailbox refuses it
// nothing. If the activation ends before, the end does not run: what must happen needs an alarm.
func (s *State) Pending(ctx context.Context) (*Pending, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	by, err := act.enterLocked(ctx)
	if err != nil {
		return nil, err
	}
	if act.gate.parked >= MaxPending {
		return nil, ErrTooMuchPending
	}
	ev := by.running().continuation(act)
	act.gate.park(ev, sectionOf(ctx).live())
	return &Pending{ev: ev}, nil
}

// Resume ends the work: f runs as an event of the object, after those that wait already. nil: nothing
// is to run. Any goroutine may call it, also one that holds the object's gate; it does not
// wait for f. Only the first call counts, and none after the end of the activation.
func (p *Pending) Resume(f func(ctx context.Context)) {
	act := p.ev.act
	act.mu.Lock()
	if !p.ev.progress.parked || p.ev.body != nil || act.life.ended {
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
		if of := ev.progress.section; of != nil { // what follows from the work belongs there, too
			ctx = context.WithValue(ctx, sectionKey{}, of)
		}
		f(ctx)
	}
	act.gate.mailbox.wait(p.ev)
	act.grantOutsideAndUnlock()
}

// Await waits until Resume is called, and is an outside wait of the event that ctx names. It is for
// a handler whose answer other events bring about: what the object does meanwhile counts
// as done by the handler, too, where its caller is told what became of the call. It returns
// ErrEnded if the activation ends before.
func (p *Pending) Await(ctx context.Context) error {
	act := p.ev.act
	act.mu.Lock()
	ev, err := act.enterLocked(ctx)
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
	ev.progress.shares, act.gate.shared = true, true
	act.mu.Unlock()
	if _, err := act.leave(ctx); err != nil {
		return err
	}
	select {
	case <-p.done:
		return ev.comeBack()
	case <-act.life.done:
		return ErrEnded
	}
}

// Done returns a channel that is closed when the activation ends: nobody needs the work any more.
func (p *Pending) Done() <-chan struct{} { return p.ev.act.life.done }

// park adds an event that waits outside without a goroutine.
func (g *gate) park(ev *event, of *section) {
	g.parked++
	now := time.Now()
	ev.progress = progress{posted: now, began: now, outside: true, parked: true, section: of}
	g.open.add(ev)
}

// unpark ends the event, or its time without a goroutine.
func (g *gate) unpark(ev *event) {
	g.parked--
	ev.progress.parked = false
	if ev.body == nil {
		ev.progress.over = true
		g.open.remove(ev)
	}
}

// share notes for each event that waits for others what one of those does: it seals a batch, or does
// something that no refusal can take back (0).
func (g *gate) share(batch uint64) {
	if !g.shared {
		return
	}
	g.shared = false
	for ev := range g.open.all() {
		if !ev.progress.shares {
			continue
		}
		g.shared = true
		if batch == 0 {
			ev.escaped = true
		} else {
			ev.addBatch(batch)
		}
	}
}
