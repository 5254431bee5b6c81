package sqlite

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/actor/compute"
)

// watchdog keeps a call within its time and the node's memory, and makes it share the processors. It is a
// context because that is the library's only progress handler: it calls Err before each row and every
// thousand instructions.
type watchdog struct {
	context.Context

	until    time.Time
	job      compute.Job
	yield    func() error // see WithYield; nil: the job's
	conn     *connection
	rowBytes int64 // that the call has gathered
	cause    error // why the call was interrupted
}

func newWatchdog(ctx context.Context, pool *compute.Pool, limit time.Duration) watchdog {
	yield, _ := ctx.Value(yieldKey{}).(func() error)
	return watchdog{Context: ctx, until: time.Now().Add(limit), job: pool.Begin(), yield: yield}
}

type yieldKey struct{}

// WithYield returns a context whose statements call yield many times a millisecond, and end with its error. It is
// for interpreters that schedule their own turns on the processors; other statements take turns by themselves.
func WithYield(ctx context.Context, yield func() error) context.Context {
	return context.WithValue(ctx, yieldKey{}, yield)
}

// Err implements context.Context. It may wait for the call's next turn.
func (w *watchdog) Err() error {
	if w.cause == nil && !w.conn.file.committed { // SQLite would report a statement as failed that has taken effect
		w.cause = w.check()
	}
	return w.cause
}

func (w *watchdog) check() error {
	if time.Until(w.until) < 0 {
		return ErrTimeout
	}
	if err := cmp.Or(w.Context.Err(), w.job.Grow(w.conn.bytes()+w.rowBytes)); err != nil {
		return err
	}
	if w.yield != nil {
		return w.yield()
	}
	return w.job.Yield(w.Context)
}
