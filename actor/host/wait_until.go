package host

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// A drain waits for the work that a handler has passed to WaitUntil as it waits for the handler, and an
// activation that ends sooner logs the loss. This does not hold for a tick, or there would always be such work.

// WaitUntil implements actor.State.
func (s *State) WaitUntil(ctx context.Context, f func(ctx context.Context)) error {
	act := s.act
	act.mu.Lock()
	by, err := act.holderLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return err
	}
	by.escaped = true
	ev := by.running().continuation(act)
	ev.progress.inherit(by, act.host.runners.now())
	ev.waitUntil = !ev.progress.ofTick
	act.mu.Unlock()
	ev.body = func(ctx context.Context, _ *event) { f(ctx) }
	if _, err = act.post(ev); errors.Is(err, errPostEnded) {
		return actor.ErrEnded
	}
	return err
}

// PendingWaitUntil is WaitUntil for an interpreter. The work lasts until the operation is resumed.
func (s *State) PendingWaitUntil(ctx context.Context) (*PendingOperation, error) {
	return s.pending(ctx, true)
}

func (ev *event) isWaitUntil() bool { return ev.waitUntil }

// AwaitWaitUntil returns when no object has unfinished WaitUntil work, or ctx has ended. A node calls
// it before Close, while the work can still call other objects.
func (h *Host) AwaitWaitUntil(ctx context.Context) {
	d := &drain{host: h, scope: h.activations.all}
	defer d.release()
	d.await(ctx, func(act *activation) (bool, time.Duration) {
		return act.gate.any((*event).isWaitUntil, (*event).isWaitUntil) || act.outputs.any((*event).isWaitUntil), 0
	})
}
