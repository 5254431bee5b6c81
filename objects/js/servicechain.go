package js

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Limits on recursion between services. Both apply even with objects in between.
const (
	maxServiceDepth = 32   // nested service calls
	maxServiceCalls = 1000 // service calls that one request or event causes on one node
)

// serviceChain describes the service calls that led to the running code. It is nil if there are none.
type serviceChain struct {
	depth   int
	counter *serviceCounter
}

// serviceCounter counts the service calls that a request or event has caused on this node.
type serviceCounter struct {
	id    uint64 // the same on all nodes
	calls atomic.Int64
}

// extendServiceChain counts a service call of the running code, and returns the chain of the callee.
func (t *turn) extendServiceChain(binding string) (*serviceChain, error) {
	next := &serviceChain{depth: 1}
	if chain := t.scope.chain; chain != nil {
		next.depth, next.counter = chain.depth+1, chain.counter
	} else {
		if t.usage.serviceCalls == nil {
			t.usage.serviceCalls = &serviceCounter{id: rand.Uint64()}
		}
		next.counter = t.usage.serviceCalls
	}
	var message string
	switch {
	case next.depth > maxServiceDepth:
		message = fmt.Sprintf("Subrequest depth limit exceeded. Service calls may be nested %d deep", maxServiceDepth)
	case next.counter.calls.Add(1) > maxServiceCalls:
		message = fmt.Sprintf("Too many subrequests. A request or event may cause %d service calls", maxServiceCalls)
	default:
		return next, nil
	}
	return nil, &engine.Error{Name: "Error", Message: message + ": check " + binding + " for a loop."}
}

// headerServiceChain carries a serviceChain to an object, as the depth and the counter's ID.
const (
	headerServiceChain = requestmeta.ScriptPrefix + "Service-Chain"
	serviceChainFormat = "%d %x"
)

type serviceChainKey struct{}

func serviceChainOf(ctx context.Context) *serviceChain {
	chain, _ := ctx.Value(serviceChainKey{}).(*serviceChain)
	return chain
}

// serviceCounters finds the counter of a chain that has passed through an object call. No node learns
// when a chain has ended, so the table keeps the counters that were used most recently. Those include
// the counter of any call cycle that is running.
type serviceCounters struct {
	mu            sync.Mutex // guards the following fields
	recent, older map[uint64]*serviceCounter
}

// maxRecentCounters limits each of the two maps of serviceCounters.
const maxRecentCounters = 1 << 14

// intern returns the node's counter with the ID of c. If there is none, that is c from now on.
func (s *serviceCounters) intern(c *serviceCounter) *serviceCounter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.recent[c.id]; known != nil {
		return known
	}
	if known := s.older[c.id]; known != nil {
		c = known
	}
	if s.recent == nil || len(s.recent) >= maxRecentCounters {
		s.recent, s.older = make(map[uint64]*serviceCounter), s.recent
	}
	s.recent[c.id] = c
	return c
}

// send adds a chain, which may be nil, to an object call.
func (s *serviceCounters) send(chain *serviceChain, r *http.Request) {
	if chain == nil {
		return
	}
	header := make(http.Header, len(r.Header)+1) // JavaScript may share the original
	maps.Copy(header, r.Header)
	header.Set(headerServiceChain, fmt.Sprintf(serviceChainFormat, chain.depth, s.intern(chain.counter).id))
	r.Header = header
}

// receive moves the chain of an object call from its header to its context. The public listener
// removes the header from a client's request.
func (s *serviceCounters) receive(r *http.Request) *http.Request {
	values := r.Header[headerServiceChain]
	if len(values) == 0 {
		return r
	}
	ctx, depth, counter := r.Context(), 0, new(serviceCounter)
	if _, err := fmt.Sscanf(values[0], serviceChainFormat, &depth, &counter.id); err == nil {
		ctx = context.WithValue(ctx, serviceChainKey{}, &serviceChain{min(max(depth, 0), maxServiceDepth), s.intern(counter)})
	}
	r = r.WithContext(ctx)
	r.Header = r.Header.Clone()
	delete(r.Header, headerServiceChain)
	return r
}
