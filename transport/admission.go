package transport

import (
	"net/netip"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/httpcall"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// One in bodyQuotaDivisor in-flight requests may be waiting for its body.
const bodiesPart = 4

// requestLimiter limits and tracks the requests in flight.
type admission struct {
	ledger   *membudget.Ledger
	events   *Events
	requests *connlimit.Shares
	bodies   *connlimit.Shares // requests whose body is still arriving

	mu      sync.Mutex // guards stopped, and orders running.Add before Wait
	stopped bool
	running sync.WaitGroup
}

func newAdmission(requests int, l *membudget.Ledger, events *Events) *admission {
	return &admission{
		ledger: l, events: events,
		requests: connlimit.NewShares(requests), bodies: connlimit.NewShares(max(requests/bodiesPart, 1)),
	}
}

// acquire reserves a slot for a request, and a second one until its body has arrived, so that
// clients which withhold their bodies cannot occupy every slot. On success the caller must call
// release.
func (a *admission) enter(from netip.Addr, body *httpcall.Body) error {
	if err := a.requests.Take(from); err != nil {
		return err
	}
	err := body.TakePlace(a.bodies, from)
	if err == nil {
		err = a.begin()
	}
	if err != nil {
		a.requests.Give(from)
	}
	return err
}

func (a *admission) begin() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped {
		return problem.ErrClosed
	}
	a.running.Add(1)
	a.ledger.Add(membudget.Heads, RequestBytes)
	a.events.Requests(1)
	return nil
}

func (a *admission) leave(from netip.Addr) {
	a.requests.Give(from)
	a.ledger.Add(membudget.Heads, -RequestBytes)
	a.events.Requests(-1)
	a.running.Done()
}

// stop rejects all further requests.
func (a *admission) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
}

// wait blocks until no request is in flight. It must be called after stop.
func (a *admission) wait() { a.running.Wait() }
