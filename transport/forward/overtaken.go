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

// Forwarded requests are checked every ownerCheckInterval. If the object has a new owner, the old
// one can no longer commit or respond, but its connections may still look healthy. The request is
// then canceled: immediately if the old owner is unresponsive, otherwise after ownerChecks
// consecutive checks, which lets a response in transit arrive. A response that has begun is valid,
// and is canceled only if the node is unresponsive.
const (
	overtakenLook  = 250 * time.Millisecond
	overtakenLooks = 2
)

var errOvertaken = errors.New("transport: ownership moved to another node")

// failoverMonitor cancels forwarded requests that are waiting for a deposed owner.
type overtaken struct {
	resolver link.Resolver
	hints    link.Hints // if nil, only requests to unresponsive nodes are canceled
	peers    *Client

	mu      sync.Mutex // guards the following fields
	calls   map[*sentCall]struct{}
	looking bool
}

type sentCall struct {
	object   actor.ID
	node     string
	newest   uint64 // newest known ownership epoch when it was sent
	cancel   context.CancelCauseFunc
	replaced int // consecutive checks that found another owner

	answered atomic.Bool // the response has begun
}

// watch returns the context for a request to node. The caller calls responded when the response
// begins, and done at the end.
func (o *overtaken) watch(ctx context.Context, object actor.ID, node string) (_ context.Context, answered, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	call := &sentCall{object: object, node: node, newest: o.newest(object), cancel: cancel}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.calls == nil {
		o.calls = make(map[*sentCall]struct{})
	}
	o.calls[call] = struct{}{}
	if !o.looking {
		o.looking = true
		time.AfterFunc(overtakenLook, o.look)
	}
	return ctx, func() { call.answered.Store(true) }, func() {
		o.mu.Lock()
		delete(o.calls, call)
		o.mu.Unlock()
		cancel(nil)
	}
}

// check examines all requests, and reschedules itself while there are any.
func (o *overtaken) look() {
	o.mu.Lock()
	waiting := slices.Collect(maps.Keys(o.calls))
	o.mu.Unlock()
	silent := make(map[string]bool)
	for _, call := range waiting {
		if _, asked := silent[call.node]; !asked {
			silent[call.node] = o.peers.silent(call.node, false)
		}
		if o.replaced(call, silent[call.node]) {
			call.cancel(errOvertaken)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.looking = len(o.calls) > 0; o.looking {
		time.AfterFunc(overtakenLook, o.look)
	}
}

// replaced reports whether the request should be canceled. A retry may have found an owner that
// this node's resolver does not know yet, so a different owner counts only if its epoch is newer
// than the request or the contacted node is unresponsive.
func (o *overtaken) replaced(call *sentCall, silent bool) bool {
	owner, ok, _ := o.resolver.Owner(call.object)
	newer := o.newest(call.object) > call.newest
	if !ok || !owner.Local && owner.Node == call.node || !newer && !silent {
		call.replaced = 0
		return false
	}
	if call.answered.Load() {
		return newer && o.peers.silent(call.node, true)
	}
	call.replaced++
	return newer && silent || call.replaced >= overtakenLooks
}

// newest returns the newest known ownership epoch of the object's shard.
func (o *overtaken) newest(object actor.ID) uint64 {
	if o.hints == nil {
		return 0
	}
	hint, _ := o.hints.Hint(object)
	return hint.Ownership
}
