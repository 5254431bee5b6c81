package sqlite

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/actor/compute"
)

// watchdog enforces a query's time and memory limits and time-slices it. It is a context because
// the library has no other progress hook: Err is called before each row and every 1,000
// instructions.
type watchdog struct {
	context.Context

	deadline time.Time
	job      compute.Job
	yield    func() error // overrides job.Yield; see WithYield
	conn     *connection
	rowBytes int64 // size of the rows collected so far
	cause    error // why the query was interrupted
}

func newWatchdog(ctx context.Context, pool *compute.Pool, limit time.Duration) watchdog {
	yield, _ := ctx.Value(yieldKey{}).(func() error)
	return watchdog{Context: ctx, deadline: time.Now().Add(limit), job: pool.Begin(), yield: yield}
}

type yieldKey struct{}

// WithYield returns a context that replaces the default time slicing, for interpreters with their
// own scheduler. Statements call yield many times per millisecond and abort if it returns an error.
func WithYield(ctx context.Context, yield func() error) context.Context {
	return context.WithValue(ctx, yieldKey{}, yield)
}

// Err implements context.Context. It may block until the next time slice.
func (w *watchdog) Err() error {
	if w.cause == nil && !w.conn.file.committed { // never fail a statement that has committed
		w.cause = w.check()
	}
	return w.cause
}

func (w *watchdog) check() error {
	if time.Until(w.deadline) < 0 {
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
