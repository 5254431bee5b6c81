package host

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// listener gets what comes over a ClientSocket, in events of its object.
type listener struct {
	hear    func(ctx context.Context, m actor.Message, err error)
	section *section // in which it began to listen
	posted  bool     // an event is on its way, or the last one has run. Guarded by ClientSocket.mu
}

// Listen implements actor.ClientSocket.
func (c *ClientSocket) Listen(ctx context.Context, hear func(ctx context.Context, m actor.Message, err error)) error {
	c.act.mu.Lock()
	_, err := c.act.enterLocked(ctx)
	c.act.mu.Unlock()
	if err != nil {
		return err
	}
	c.mu.Lock()
	if c.listener == nil {
		c.listener = &listener{hear: hear, section: sectionOf(ctx)}
	}
	c.mu.Unlock()
	c.wakeListener()
	return nil
}

// wakeListener posts an event if there is something to hear. One at a time keeps the order, and needs no bound of its own.
func (c *ClientSocket) wakeListener() {
	c.mu.Lock()
	l := c.listener
	if l == nil || l.posted || c.queue.len() == 0 && c.closed == nil {
		c.mu.Unlock()
		return
	}
	l.posted = true
	c.mu.Unlock()

	scope := Scope{act: c.act, inv: &invocation{trigger: events.Task, completed: true}, section: l.section}
	scope.Post(func(ctx context.Context) {
		m, _, err := c.next()
		l.hear(ctx, m, err)
		c.mu.Lock()
		l.posted = err != nil
		c.mu.Unlock()
		c.wakeListener()
	})
}
