package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	reloadInterval = 10 * time.Millisecond
	// reloadsPerRound limits the rate of each queue to 1,000 activations per second.
	reloadsPerRound = 10
	// reloadGrace is how long running handlers may continue once a reload is forced.
	reloadGrace = 10 * time.Second
	// slowReload is how long handlers may delay the reload of a loop before the host logs a warning.
	slowReload = 2 * time.Second
)

var errReloaded = errors.New("actor: the activation ended for a reload")

// Reload ends the activations of a class, so that their next events run the latest code. It affects
// only objects for which match returns true, up to 1,000 per second with timers and as many without.
// It returns when all those activations have ended, or with ErrClosing if the host stops first.
//
// Until ctx ends, Reload waits for each object to become idle. A ticker does not count as work, so an
// object with a ticker is reloaded between two ticks. If it also has stored sockets, the calls and timers
// that its ticks have started get 400 ms to finish, and new events wait up to 500 ms at a time so that
// overlapping handlers can finish. After ctx has ended, Reload holds back new events
// and gives running handlers 10 s to finish; calls from objects, which those handlers may be waiting for,
// pass for up to 5 s and get 10 s each. Slower work is interrupted as in a failover. Queued events move to
// the next activation in order. Only NoHibernate sockets are closed, with code 1012.
//
// BeforeDeactivate runs last. An object that has timers and stored sockets starts again at once. So does
// one whose loop has been stopped by a failure, such as that of a tick or of its constructor.
func (h *Host) Reload(ctx context.Context, class string, match func(actor.ID) bool) error {
	// Objects with timers have a queue of their own, so that they do not wait behind many idle objects.
	var timed, others queue[*pendingReload]
	matches := slices.DeleteFunc(h.activations.all(), func(act *activation) bool { return act.class.name != class || !match(act.target.ID) })
	for _, act := range matches {
		act.mu.Lock()
		if act.gate.hasTimers() {
			timed.push(&pendingReload{act: act})
		} else {
			others.push(&pendingReload{act: act})
		}
		act.mu.Unlock()
	}
	for _, target := range h.shards.restarts.all() {
		if h.classes.nameOf(target.Class) == class && match(target.ID) {
			_, _, _ = h.activation(target, nil) // on failure, the object stays in the list
		}
	}
	stopped := fmt.Errorf("actor: reload objects of class %q: %w", class, actor.ErrClosing)
	pause := time.NewTicker(reloadInterval)
	defer pause.Stop()
	var urgent []*pendingReload // checked in every round, however long the queues are
	for timed.len()+others.len()+len(urgent) > 0 {
		force := ctx.Err() != nil
		urgent = slices.DeleteFunc(urgent, func(r *pendingReload) bool {
			ended := r.tryEnd(force)
			if ended || r.delaysClients() {
				return ended
			}
			timed.push(r)
			return true
		})
		for _, waiting := range [...]*queue[*pendingReload]{&timed, &others} {
			for range min(reloadsPerRound, waiting.len()) {
				switch r := waiting.pop(); {
				case r.tryEnd(force):
				case r.delaysClients():
					urgent = append(urgent, r)
				default:
					waiting.push(r)
				}
			}
		}
		select {
		case <-pause.C:
		case <-h.work.closing:
			return stopped
		}
	}
	for _, act := range matches {
		select {
		case <-act.lifecycle.done:
		case <-h.work.closing:
			return stopped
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

// pendingRestarts lists the objects whose loop has stopped with their activation, and whose constructor
// has not succeeded since. The zero value is empty.
type pendingRestarts struct {
	mu      sync.Mutex // guards the following field; leaf lock
	targets map[actor.ID]record.Target
}

func (p *pendingRestarts) add(target record.Target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.targets == nil {
		p.targets = make(map[actor.ID]record.Target)
	}
	p.targets[target.ID] = target
}

func (p *pendingRestarts) remove(object actor.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.targets, object)
}

func (p *pendingRestarts) forget(match func(actor.ID) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.targets, func(object actor.ID, _ record.Target) bool { return match(object) })
}

func (p *pendingRestarts) all() []record.Target {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Values(p.targets))
}

type pendingReload struct {
	act   *activation
	since time.Time // when the mailbox began to hold back new events, or zero
	// paused is when the loop of an object with stored sockets was paused, or zero. Clients are then
	// waiting for the next tick.
	paused  time.Time
	barrier time.Time     // when the last barrier was closed, or zero
	backoff time.Duration // minimum time from then until the next barrier
	delayed time.Time     // when a handler was first seen to delay the reload of a loop, or zero
	warned  bool          // that delay has been logged
}

// reportDelay logs once why a loop that clients are watching still runs the old code.
func (r *pendingReload) reportDelay(hasHook bool) {
	if r.delayed.IsZero() {
		r.delayed = time.Now()
	}
	if r.warned || time.Since(r.delayed) < slowReload {
		return
	}
	r.warned = true
	if hasHook {
		r.act.log().Warn("reload is waiting for slow handlers")
	} else {
		r.act.log().Warn("reload is waiting for slow handlers or their timers; it skips the timers of a class with BeforeDeactivate")
	}
}

// delaysClients reports whether the reload is holding back the ticks or the input of a loop.
func (r *pendingReload) delaysClients() bool {
	return !r.paused.IsZero() || time.Since(r.barrier) < barrierTimeout
}

// tryBarrierLocked holds back new events for barrierTimeout, because an object whose handlers overlap is
// never idle. As in a handover, the barrier stays open while a slow handler is in progress. It also
// reopens, because a handler may be waiting for one of the events.
func (r *pendingReload) tryBarrierLocked(now time.Duration) {
	act := r.act
	slow := func(ev *event) bool { return ev.delaysReload(true) && now-ev.progress.began >= barrierTimeout }
	if act.gate.mailbox.stage() != drainNone || time.Since(r.barrier) < r.backoff || act.gate.open.any(slow) {
		return
	}
	r.barrier, r.backoff = time.Now(), 2*max(r.backoff, barrierTimeout)
	act.gate.mailbox.holdNew(drainBarrier, now)
	time.AfterFunc(barrierTimeout, func() {
		act.mu.Lock()
		act.gate.mailbox.openBarrier()
		act.grantUntrackedAndUnlock()
	})
}

// tryEnd ends the activation if it is idle. It reports whether the activation has ended, or will
// once its hook has run. If force is set or only a tick is in progress, the activation gets
// reloadGrace to finish and is then ended by a later call. If clients are waiting for the next tick,
// the work that ticks have started gets only backgroundGrace, as in a handover.
func (r *pendingReload) tryEnd(force bool) bool {
	act := r.act
	act.mu.Lock()
	if act.lifecycle.ended || act.gate.mailbox.hookRun() != nil {
		act.mu.Unlock()
		return true
	}
	now := act.host.runners.now()
	watched := !r.paused.IsZero() || act.gate.hasLoop() && act.sockets.hasStored()
	onlyLoops := act.object != nil && act.gate.onlyLoops(watched)
	if (onlyLoops || force) && r.since.IsZero() {
		r.since = time.Now()
		act.gate.mailbox.holdNew(drainNew, now)
	}
	if watched && act.object != nil {
		r.tryBarrierLocked(now)
	}
	act.gate.holdCalls(now)
	if onlyLoops { // not earlier, because a handler may be waiting for a tick
		act.pauseLoopsLocked()
		if watched && r.paused.IsZero() {
			r.paused = time.Now()
		}
	}
	// With a hook, runHook provides the grace period.
	graceOver := watched && act.gate.holder == nil && (act.lifecycle.hasHook || time.Since(r.paused) >= backgroundGrace)
	recentCall := func(ev *event) bool { return ev.isFirst() && !ev.followUp && ev.calledAfter(now-reloadGrace) }
	ready, hasHook := onlyLoops && (graceOver || act.gate.quiescent()), act.lifecycle.hasHook
	if !ready && (r.since.IsZero() || time.Since(r.since) < reloadGrace || act.gate.open.any(recentCall)) {
		act.mu.Unlock()
		if watched && !onlyLoops {
			r.reportDelay(hasHook)
		}
		return false
	}
	if !ready {
		defer act.warnInterrupted(actor.ReasonReload) // after the lock is released
	}
	if !hasHook {
		act.endAndUnlock(errReloaded, failureBlame{})
		return true
	}
	run, _ := act.claimHookLocked(actor.ReasonReload)
	act.mu.Unlock()
	_ = act.host.work.trySpawn(func() { // fails only if the node is stopping, which ends the activation anyway
		act.runHook(context.Background(), run)
		act.end(errReloaded, nil)
	})
	return true
}
