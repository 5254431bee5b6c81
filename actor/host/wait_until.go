package host

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// Handovers and shutdowns wait for the work that a handler has passed to WaitUntil as they wait for a
// request, and an activation that ends sooner logs the loss. Work that a tick has passed belongs to its
// loop, for which nothing waits.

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
	ev.waitUntil = !by.progress.timer.ofTick()
	act.mu.Unlock()
	ev.body = func(ctx context.Context, _ *event) { f(ctx) }
	if _, err = act.post(ev); errors.Is(err, errPostEnded) {
		return actor.ErrEnded
	}
	return err
}

// PendingWaitUntil is WaitUntil for an interpreter. The work lasts until the operation is resumed.
func (s *State) PendingWaitUntil(ctx context.Context) (actor.PendingOperation, error) {
	return s.pending(ctx, true)
}

func (ev *event) isWaitUntil() bool { return ev.waitUntil }

// AwaitWaitUntil returns when no object has unfinished WaitUntil work, or ctx has ended. A node calls
// it before Close, while the work can still call other objects.
func (h *Host) AwaitWaitUntil(ctx context.Context) {
	idle := func(act *activation) bool { return !act.any((*event).isWaitUntil, (*event).isWaitUntil) }
	awaitNone(ctx, openPollInterval, h.activations.all, func(busy []*activation) []*activation { return slices.DeleteFunc(busy, idle) })
}
