package transport

import (
	"net/netip"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/httpcall"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// bodiesPart is the part of the requests under way, one of so many, that may wait
// for their bodies.
const bodiesPart = 4

// admission bounds the requests under way, and knows when the last one has ended.
type admission struct {
	// Fixed after newAdmission.
	ledger   *membudget.Ledger
	events   *Events
	requests *connlimit.Shares
	bodies   *connlimit.Shares // those requests whose body has not come yet

	mu      sync.Mutex // guards stopped, and Add of running against Wait
	stopped bool
	running sync.WaitGroup
}

func newAdmission(requests int, l *membudget.Ledger, events *Events) *admission {
	return &admission{
		ledger: l, events: events,
		requests: connlimit.NewShares(requests), bodies: connlimit.NewShares(max(requests/bodiesPart, 1)),
	}
}

// enter takes a place for a request, and one for its body until that has come: those
// who only say that they will send one cannot use up the places of the others. After nil
// leave has to be called.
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

// stop refuses requests from now on.
func (a *admission) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
}

// wait returns when no request is under way any more. It is called after stop.
func (a *admission) wait() { a.running.Wait() }
