package patterns

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	burst          = 10                     // bucket size
	refillInterval = 100 * time.Millisecond // per token
)

// RateLimiter is a token bucket for one customer. It stores nothing: by the time an idle object is
// evicted, its bucket is full anyway.
type RateLimiter struct{ fullAt time.Time }

// NewRateLimiter starts with a full bucket.
func NewRateLimiter(context.Context, actor.State) (*RateLimiter, error) { return &RateLimiter{}, nil }

// Allow takes a token and reports whether one was available.
func (l *RateLimiter) Allow(context.Context, struct{}) (bool, error) {
	now := time.Now()
	if l.fullAt.Before(now) {
		l.fullAt = now // the bucket is full
	}
	if l.fullAt.Sub(now) > (burst-1)*refillInterval {
		return false, nil
	}
	l.fullAt = l.fullAt.Add(refillInterval)
	return true, nil
}
