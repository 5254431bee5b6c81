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
	// reloadPause follows every reloadBurst activations, which limits a reload to 1,000 per second.
	reloadPause = 10 * time.Millisecond
	reloadBurst = 10
	// reloadGrace limits the last attempt of a reload's drain.
	reloadGrace = 10 * time.Second
	// slowReload is how long the reload of an object with timers may take before the host logs a warning.
	slowReload = 2 * time.Second
)

var errReloaded = errors.New("actor: the activation ended for a reload")

// Reload drains and ends the activations of a class, so that their next events run the latest code; see
// "Draining" in DESIGN.md. It affects only objects for which match returns true, up to 1,000 per second,
// and those with timers first. It returns when all have ended, or with ErrClosing if the host stops first.
//
// Until ctx ends, an object with slow handlers keeps serving. Its handlers then get 10 s, and are
// otherwise interrupted as in a failover. Queued events move to the next activation in order. Only
// NoHibernate sockets are closed, with code 1012.
//
// An object that has timers and stored sockets starts again at once. So does one whose timers have been
// stopped by a failure, such as that of a tick or of its constructor.
func (h *Host) Reload(ctx context.Context, class string, match func(actor.ID) bool) error {
	var timed, others []*activation
	for _, act := range h.activations.all() {
		if act.class.Name != class || !match(act.target.ID) {
			continue
		}
		act.mu.Lock()
		if act.gate.hasTimers() {
			timed = append(timed, act)
		} else {
			others = append(others, act)
		}
		act.mu.Unlock()
	}
	for _, target := range h.shards.restarts.all() {
		if h.classes.NameOf(target.Class) == class && match(target.ID) {
			_, _, _ = h.activation(target, nil) // on failure, the object stays in the list
		}
	}
	stopped := fmt.Errorf("actor: reload objects of class %q: %w", class, actor.ErrClosing)
	all := slices.Concat(timed, others)
	for i, act := range all {
		if i > 0 && i%reloadBurst == 0 {
			select {
			case <-time.After(reloadPause):
			case <-h.work.closing:
				return stopped
			}
		}
		act.startReload(ctx)
	}
	for _, act := range all {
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
	patience, cancel := context.WithCancel(context.Background())
	cancel()
	s.act.startReload(patience)
}

// startReload drains and ends the activation in the background. The last attempt begins when patience ends.
func (act *activation) startReload(patience context.Context) {
	h := act.host
	_ = h.work.trySpawn(func() { // fails only if the node is stopping, which ends the activation anyway
		defer time.AfterFunc(slowReload, act.warnSlowReload).Stop()
		d := &drain{host: h, reason: actor.ReasonReload, scope: func() []*activation { return []*activation{act} }}
		if !d.try(patience) {
			ctx, cancel := context.WithTimeout(context.Background(), reloadGrace)
			defer cancel()
			d.force(ctx)
		}
		d.runBeforeDeactivate(context.Background())
		act.end(errReloaded, nil)
	})
}

// warnSlowReload logs why an object whose ticks clients are watching still runs the old code.
func (act *activation) warnSlowReload() {
	act.mu.Lock()
	watched := !act.lifecycle.ended() && act.finalLocked() == nil && act.gate.hasTimers() && act.sockets.hasStored()
	act.mu.Unlock()
	if watched {
		act.log().Warn("reload is waiting for slow handlers")
	}
}

// pendingRestarts lists the objects whose timers have stopped with their activation, and whose constructor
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
