package js

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// scheduledTimeout limits a scheduled handler together with its waitUntil promises.
const scheduledTimeout = 15 * time.Minute

const scheduledEvent = "scheduled"

// RunScheduled calls the scheduled handler of the script's default export and waits for it, but not
// for its waitUntil promises. A failure is reported like any uncaught exception. Canceling ctx ends
// the handler.
func (s *Script) RunScheduled(ctx context.Context, cron string, scheduled time.Time, objects ObjectResolver) {
	ctx, cancel := context.WithTimeoutCause(ctx, scheduledTimeout, fmt.Errorf("the scheduled handler ran longer than %v", scheduledTimeout))
	defer cancel()
	if err := retryWhileBusy(func() error { return s.runScheduled(ctx, cron, scheduled, objects) }); err != nil {
		s.report(s.origin(), scheduledEvent, err)
	}
}

func (s *Script) runScheduled(ctx context.Context, cron string, scheduled time.Time, objects ObjectResolver) error {
	c, err := s.newWorkerRequest(ctx, objects)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { c.fail(context.Cause(ctx)) })()
	defer func() {
		deadline, _ := ctx.Deadline()
		c.linger(time.Until(deadline), false)
	}()
	return c.handle(nil, scheduledEvent, func(about engine.Value, settled handlerDoneFunc) error {
		v := c.vm
		expression := v.js.String(cron)
		defer expression.Free()
		args := []engine.Value{v.exports, expression, milliseconds(scheduled), v.env, about}
		return v.call(v.classes.scheduled, engine.Undefined(), args, settled)
	}, func(engine.Value) error { return nil })
}
