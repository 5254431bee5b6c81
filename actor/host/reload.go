package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	reloadInterval = 10 * time.Millisecond
	// reloadsPerRound limits the rate to 1,000 activations per second.
	reloadsPerRound = 10
	// reloadGrace is how long running handlers may continue once a reload is forced.
	reloadGrace = 10 * time.Second
)

var errReloaded = errors.New("actor: the activation ended for a reload")

// Reload ends the activations of a class, so that their next events run the latest code. It affects
// only objects for which match returns true, at a rate of up to 1,000 per second. It returns when
// all those activations have ended. If the host stops first, it returns ErrClosing.
//
// Until ctx ends, Reload waits for each object to become idle. After that, it holds back new events
// and gives running handlers 10 s to finish. Slower handlers are interrupted as in a failover. Queued
// events move to the next activation in order. Only NoHibernate sockets are closed, with code 1012.
func (h *Host) Reload(ctx context.Context, class string, match func(actor.ID) bool) error {
	var waiting queue[*pendingReload]
	for _, act := range h.activations.all() {
		if act.class.name == class && match(act.target.ID) {
			waiting.push(&pendingReload{act: act})
		}
	}
	pause := time.NewTicker(reloadInterval)
	defer pause.Stop()
	for waiting.len() > 0 {
		for range min(reloadsPerRound, waiting.len()) {
			if r := waiting.pop(); !r.tryEnd(ctx.Err() != nil) {
				waiting.push(r)
			}
		}
		select {
		case <-pause.C:
		case <-h.work.closing:
			return fmt.Errorf("actor: reload objects of class %q: %w", class, actor.ErrClosing)
		}
	}
	return nil
}

// Reload forces a reload of this activation, as [Host.Reload] does when its context ends. Any
// goroutine may call it, and it does not block.
func (s *State) Reload() {
	work := s.act.host.work
	_ = work.trySpawn(func() { // fails only if the node is stopping, which ends the activation anyway
		pause := time.NewTicker(reloadInterval)
		defer pause.Stop()
		for r := (pendingReload{act: s.act}); !r.tryEnd(true); {
			select {
			case <-pause.C:
			case <-work.closing:
				return
			}
		}
	})
}

type pendingReload struct {
	act   *activation
	since time.Time // when the mailbox began to hold back new events, or zero
}

// tryEnd ends the activation if it is idle, and reports whether it has ended. If force is set, a
// busy activation gets reloadGrace to finish and is then ended by a later call.
func (r *pendingReload) tryEnd(force bool) bool {
	act := r.act
	act.mu.Lock()
	ready := act.gate.quiescent() && act.object != nil
	if !act.lifecycle.ended && (ready || force) && r.since.IsZero() {
		r.since = time.Now()
		act.gate.mailbox.drain()
	}
	ended := act.lifecycle.ended
	act.mu.Unlock()
	if ended || !ready && (r.since.IsZero() || time.Since(r.since) < reloadGrace) {
		return ended
	}
	act.end(errReloaded, nil)
	return true
}
