package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	// renewPause is between two looks at the activations that are to be renewed.
	renewPause = 10 * time.Millisecond
	// renewsAtOnce is how many are looked at then: 1,000 in a second.
	renewsAtOnce = 10
	// renewPatience is for what runs when the time of an activation is up.
	renewPatience = 10 * time.Second
)

var errRenewed = errors.New("actor: the activation has ended to be renewed")

// Reload ends the activations of a class whose objects are in memory now and for whose IDs of returns
// true, so that the next event of each starts one with the newest code. It does so when nothing of
// the object is under way, but tells no object to wait for that before ctx ends. Then new events wait,
// those that began and pending work have 10 s, and the rest breaks off: its callers are told what is
// known, as if the owner was lost. Events that wait go to the next activation, in order. Sockets stay open,
// but for those that are bound to the activation: they are closed with 1012. At most 1,000 activations
// are renewed in a second. Renew returns when all are; the error is ErrClosing if the node stops first.
func (h *Host) Reload(ctx context.Context, class string, of func(actor.ID) bool) error {
	var waiting queue[*renewal]
	for _, act := range h.activations.all() {
		if act.class.name == class && of(act.target.ID) {
			waiting.push(&renewal{act: act})
		}
	}
	pause := time.NewTicker(renewPause)
	defer pause.Stop()
	for waiting.len() > 0 {
		for range min(renewsAtOnce, waiting.len()) {
			if r := waiting.pop(); !r.done(ctx.Err() != nil) {
				waiting.push(r)
			}
		}
		select {
		case <-pause.C:
		case <-h.work.closing:
			return fmt.Errorf("actor: renew objects of class %q: %w", class, actor.ErrClosing)
		}
	}
	return nil
}

// Reload has the activation end as by [Host.Renew] when its time is up: new events wait for the next one, and those that began
// have 10 s. Any goroutine may call it; it does not wait.
func (s *State) Reload() {
	work := s.act.host.work
	_ = work.background(func() { // it fails when the node stops, which ends the activation, too
		pause := time.NewTicker(renewPause)
		defer pause.Stop()
		for r := (renewal{act: s.act}); !r.done(true); {
			select {
			case <-pause.C:
			case <-work.closing:
				return
			}
		}
	})
}

// renewal is an activation that is to be renewed.
type renewal struct {
	act   *activation
	since time.Time // from when on no event may begin; zero = they may
}

// done ends the activation if that is possible now, and reports whether it has ended. late says
// that it may not go on as it likes any more.
func (r *renewal) done(late bool) bool {
	act := r.act
	act.mu.Lock()
	ready := act.gate.rests() && act.object != nil
	if !act.life.ended && (ready || late) && r.since.IsZero() {
		r.since = time.Now()
		act.gate.mailbox.drain()
	}
	ended := act.life.ended
	act.mu.Unlock()
	if ended || !ready && (r.since.IsZero() || time.Since(r.since) < renewPatience) {
		return ended
	}
	act.end(errRenewed, nil)
	return true
}

// rests reports whether nothing that began is under way, and nothing may begin or is held back by
// sections.
func (g *gate) rests() bool {
	return g.holder == nil && g.open.empty() && g.mailbox.waiting.len() == 0 && (g.mailbox.sections == nil || g.mailbox.sections.inner == 0)
}
