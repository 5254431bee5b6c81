package js

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Limits that apply from the start of one handler of a tenant to the start of the next.
const (
	maxLines             = 256  // console entries
	maxFetches           = 1000 // outgoing requests, including redirects
	maxConcurrentFetches = 6    // requests waiting for response headers at once; further ones queue
)

// usage counts the resources that a tenant has used since its latest handler started. As in
// workerd, every new handler resets it. It is accessed only in turns.
type usage struct {
	tenantID int64  // identifies the tenant in the prelude
	event    string // the name of the handler
	cpu      time.Duration
	lines    int
	fetches  *fetchLimiter // nil until the first fetch
}

// reset starts the count for a new handler.
func (a *usage) reset(event string) { *a = usage{tenantID: a.tenantID, event: event} }

// fetchLimiter enforces maxFetches and maxConcurrentFetches.
type fetchLimiter struct {
	transport http.RoundTripper
	slots     chan struct{}
	sent      atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (f *fetchLimiter) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := f.admit(r.Context()); err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	defer func() { <-f.slots }()
	return f.transport.RoundTrip(r)
}

func (f *fetchLimiter) admit(ctx context.Context) error {
	if f.transport == nil {
		return errors.New("outbound requests are disabled on this node")
	}
	if f.sent.Add(1) > maxFetches {
		return &engine.Error{Name: "Error", Message: fmt.Sprintf("Too many subrequests. An event may make %d: continue in an alarm.", maxFetches)}
	}
	select {
	case f.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
