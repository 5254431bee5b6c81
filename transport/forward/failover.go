package forward

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Connections to a former owner may still look healthy, so the owner of each forwarded request is
// checked every ownerCheckInterval. If the owner has changed and the former owner is unresponsive,
// the request is canceled at once. If the former owner is responsive, the request is canceled after
// ownerChecks consecutive checks, which gives a response in transit time to arrive. A response that
// has already begun is aborted only if the former owner is unresponsive.
const (
	ownerCheckInterval = 250 * time.Millisecond
	ownerChecks        = 2
)

var errOwnerChanged = errors.New("transport: ownership moved to another node")

// failoverMonitor cancels forwarded requests that are waiting for a deposed owner.
type failoverMonitor struct {
	resolver link.OwnerResolver
	hints    link.OwnerHintExchanger // if nil, only requests to unresponsive nodes are canceled
	peers    *Client

	mu        sync.Mutex // guards the following fields
	requests  map[*inFlightRequest]struct{}
	scheduled bool
}

type inFlightRequest struct {
	object   actor.ID
	node     string
	newest   uint64 // newest ownership epoch known when the request was sent
	cancel   context.CancelCauseFunc
	replaced int // consecutive checks that found another owner

	responded atomic.Bool // the response has begun
}

// watch monitors a request to node and returns a context that is canceled if the owner changes. The
// caller must call responded when the response begins, and done when the request ends.
func (m *failoverMonitor) watch(ctx context.Context, object actor.ID, node string) (_ context.Context, responded, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	call := &inFlightRequest{object: object, node: node, newest: m.newest(object), cancel: cancel}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.requests == nil {
		m.requests = make(map[*inFlightRequest]struct{})
	}
	m.requests[call] = struct{}{}
	if !m.scheduled {
		m.scheduled = true
		time.AfterFunc(ownerCheckInterval, m.check)
	}
	return ctx, func() { call.responded.Store(true) }, func() {
		m.mu.Lock()
		delete(m.requests, call)
		m.mu.Unlock()
		cancel(nil)
	}
}

// check cancels the requests whose owner has changed. It reschedules itself while requests remain.
func (m *failoverMonitor) check() {
	m.mu.Lock()
	waiting := slices.Collect(maps.Keys(m.requests))
	m.mu.Unlock()
	down := make(map[string]bool)
	for _, call := range waiting {
		if _, asked := down[call.node]; !asked {
			down[call.node] = m.peers.unresponsive(call.node, false)
		}
		if m.replaced(call, down[call.node]) {
			call.cancel(errOwnerChanged)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.scheduled = len(m.requests) > 0; m.scheduled {
		time.AfterFunc(ownerCheckInterval, m.check)
	}
}

// replaced reports whether the request should be canceled because the owner has changed. The
// resolver may be out of date. Its answer is therefore trusted only if the ownership epoch has
// increased since the request was sent, or if the contacted node is unresponsive.
func (m *failoverMonitor) replaced(call *inFlightRequest, down bool) bool {
	owner, ok, _ := m.resolver.Owner(call.object)
	newer := m.newest(call.object) > call.newest
	if !ok || !owner.Local && owner.Node == call.node || !newer && !down {
		call.replaced = 0
		return false
	}
	if call.responded.Load() {
		return newer && m.peers.unresponsive(call.node, true)
	}
	call.replaced++
	return newer && down || call.replaced >= ownerChecks
}

// newest returns the newest known ownership epoch of the object's shard.
func (m *failoverMonitor) newest(object actor.ID) uint64 {
	if m.hints == nil {
		return 0
	}
	hint, _ := m.hints.Hint(object)
	return hint.Ownership
}
