package patterns

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	burst = 10                     // calls at once
	pace  = 100 * time.Millisecond // for one more
)

// Limiter limits the calls of one customer. It stores nothing, so it costs no write: an
// object that has left memory begins again, and by then all calls would be free again.
type Limiter struct{ full time.Time }

// NewLimiter begins with all calls free.
func NewLimiter(context.Context, actor.State) (*Limiter, error) { return &Limiter{}, nil }

// Allow reports whether the customer may make one more call now.
func (l *Limiter) Allow(context.Context, struct{}) (bool, error) {
	now := time.Now()
	if l.full.Before(now) {
		l.full = now // the time at which all calls are free again
	}
	if l.full.Sub(now) > (burst-1)*pace {
		return false, nil
	}
	l.full = l.full.Add(pace)
	return true, nil
}
