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

// What JavaScript may do between the beginning of one event of its party and that of the next.
const (
	maxLines   = 256  // entries of the console
	maxFetches = 1000 // requests to the outside, redirects included
	maxHeads   = 6    // of those that wait for the head of their response at once; others queue
)

// account is what a party has used since its last event began. Continuations are not traced back to their events, so each new
// event clears it, as in the original. It is used in turns only.
type account struct {
	number  int64  // by which the classes of the prelude name the party
	event   string // the name of the handler
	cpu     time.Duration
	lines   int
	fetches *fetches // nil: there was none
}

// open clears the account for a new event.
func (a *account) open(event string) { *a = account{number: a.number, event: event} }

// fetches bounds the requests of one event.
type fetches struct {
	transport http.RoundTripper
	heads     chan struct{}
	sent      atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (f *fetches) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := f.admit(r.Context()); err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // it is not sent
		}
		return nil, err
	}
	defer func() { <-f.heads }()
	return f.transport.RoundTrip(r)
}

func (f *fetches) admit(ctx context.Context) error {
	if f.transport == nil {
		return errors.New("this node lets no script reach the network")
	}
	if f.sent.Add(1) > maxFetches {
		return &engine.Error{Name: "Error", Message: fmt.Sprintf("Too many subrequests. An event may make %d: go on in an alarm.", maxFetches)}
	}
	select {
	case f.heads <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
