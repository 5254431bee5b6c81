package host

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// socketListener is the callback registered by ClientSocket.Listen.
type socketListener struct {
	receive func(ctx context.Context, m actor.Message, err error)
	section *criticalSection // in which Listen was called
	posted  bool             // an event is pending, or the final one has run; guarded by ClientSocket.mu
}

// Listen implements actor.ClientSocket.
func (c *ClientSocket) Listen(ctx context.Context, receive func(ctx context.Context, m actor.Message, err error)) error {
	c.act.mu.Lock()
	_, err := c.act.holderLocked(ctx)
	c.act.mu.Unlock()
	if err != nil {
		return err
	}
	c.mu.Lock()
	if c.listener == nil {
		c.listener = &socketListener{receive: receive, section: sectionOf(ctx)}
	}
	c.mu.Unlock()
	c.wakeListener()
	return nil
}

// wakeListener posts an event for the next message or the close. At most one is pending, which
// preserves order.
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
		l.receive(ctx, m, err)
		c.mu.Lock()
		l.posted = err != nil
		c.mu.Unlock()
		c.wakeListener()
	})
}
