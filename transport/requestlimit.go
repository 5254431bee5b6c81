package transport

import (
	"net/netip"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// One in bodyQuotaDivisor in-flight requests may be waiting for its body.
const bodyQuotaDivisor = 4

// requestLimiter limits and tracks the requests in flight.
type requestLimiter struct {
	budget   *membudget.Budget
	events   *Events
	requests *connlimit.Quota
	bodies   *connlimit.Quota // requests whose body is still arriving

	mu      sync.Mutex // guards stopped, and orders running.Add before Wait
	stopped bool
	running sync.WaitGroup
}

func newRequestLimiter(requests int, l *membudget.Budget, events *Events) *requestLimiter {
	return &requestLimiter{
		budget: l, events: events,
		requests: connlimit.NewQuota(requests), bodies: connlimit.NewQuota(max(requests/bodyQuotaDivisor, 1)),
	}
}

// acquire reserves a slot for a request, and a second one until its body has arrived, so that
// clients which withhold their bodies cannot occupy every slot. On success the caller must call
// release.
func (a *requestLimiter) acquire(from netip.Addr, body *httpio.Body) error {
	if err := a.requests.Acquire(from); err != nil {
		return err
	}
	err := body.AcquireSlot(a.bodies, from)
	if err == nil {
		err = a.begin()
	}
	if err != nil {
		a.requests.Release(from)
	}
	return err
}

func (a *requestLimiter) begin() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped {
		return problem.ErrClosed
	}
	a.running.Add(1)
	a.budget.Add(membudget.Headers, RequestBytes)
	a.events.Requests(1)
	return nil
}

func (a *requestLimiter) release(from netip.Addr) {
	a.requests.Release(from)
	a.budget.Add(membudget.Headers, -RequestBytes)
	a.events.Requests(-1)
	a.running.Done()
}

// stop rejects all further requests.
func (a *requestLimiter) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
}

// wait blocks until no request is in flight. It must be called after stop.
func (a *requestLimiter) wait() { a.running.Wait() }
