package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/httpbody"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// Dispatch delivers a request to an object and writes the response to w on the calling goroutine.
// If it returns an error, nothing has been written to w. If the response fails after its headers
// were written, Dispatch panics with http.ErrAbortHandler. If the client disconnects, Dispatch
// returns ErrCallerLeft and the handler continues. Calls from one stub are admitted in order.
//
// A non-zero socket identifies the connection of a WebSocket upgrade. If the object accepts it, the
// gateway gets FrameOpen before w gets status 101.
func (h *Host) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	if h.work.isClosing() {
		return h.reject(actor.ErrClosing)
	}
	if requestmeta.IsDelivery(r) {
		return h.calls.Serve(w, r, target)
	}
	position, fromStub := callorder.PositionOf(r.Context())
	chain := time.Now().UnixNano()
	if position.Chain != 0 {
		chain = min(chain, position.Chain) // the caller's clock may be ahead
	}
	if err := h.awaitHandover(r, target.ID, chain); err != nil {
		if errors.Is(err, actor.ErrCallerLeft) {
			return err
		}
		return h.reject(err)
	}
	ownership, class, err := h.admit(target)
	if err == nil && !fromStub && !record.IsUpstream(socket) && !class.AllowsClient(r) {
		err = actor.ErrInternalOnly
	}
	if err != nil {
		return h.reject(err)
	}
	c := &incomingRequest{request: r, target: target, socket: socket, pipe: httpbody.NewClientPipe(h.budget, w, r)}
	c.identity, c.fromObject = actor.IdentityOf(r.Context()), fromStub && !position.External()
	c.span, c.chain, c.stub = tracing.SpanOf(r.Context()), chain, position.StubID()
	err = c.receive(h, w, ownership)
	if c.pump != nil {
		defer c.pump.Stop()
	}
	if err != nil {
		return h.reject(err)
	}
	return c.pipe.CopyTo(w, r)
}

func (h *Host) awaitHandover(r *http.Request, object actor.ID, chain int64) error {
	if requestmeta.IsFollowUp(r) {
		return nil // only the activation can tell whether a handler is waiting for it
	}
	return h.shards.awaitHandover(r.Context(), object, chain)
}

func (h *Host) reject(err error) error {
	h.events.Rejected(err)
	return err
}

// errObjectsFull rejects requests and messages to sockets, whichever objects hold the memory.
var errObjectsFull = fmt.Errorf("%w: the node's objects have reached their memory limit; retry or raise --max-memory-bytes",
	actor.ErrOverloaded)

// admit checks memory, ownership and class before any work is done for a request.
func (h *Host) admit(target record.Target) (ownership uint64, class *registry.Class, err error) {
	if h.budget.ObjectsFull() {
		return 0, nil, errObjectsFull
	}
	if ownership, err = h.committer.Ownership(target.ID); err != nil {
		return 0, nil, err
	}
	if class, err = h.classes.Find(target.Class); err != nil {
		return 0, nil, err
	}
	return ownership, class, nil
}

// Admit returns the target's class, or the error with which a request to it would be rejected at once.
func (h *Host) Admit(target record.Target) (*registry.Class, error) {
	_, class, err := h.admit(target)
	return class, err
}

// incomingRequest is a request that has not reached its object's mailbox yet.
type incomingRequest struct {
	request *http.Request
	target  record.Target
	socket  actor.SocketID   // non-zero for a WebSocket upgrade
	epoch   uint64           // required ownership epoch; 0 means any
	body    *httpbody.Buffer // nil if the body is empty or streamed
	pump    *httpbody.Pump   // the caller stops it
	pipe    *httpbody.Pipe

	identity   actor.Identity
	fromObject bool          // another object is the caller
	span       *tracing.Span // of the caller; may be nil
	chain      int64         // see invocation.chain
	stub       callorder.StubID
}

func (c *incomingRequest) receive(h *Host, w http.ResponseWriter, ownership uint64) (err error) {
	place, ordered := callorder.PositionOf(c.request.Context())
	prepare := httpbody.Prepare
	if ordered {
		turn, rejection := h.callOrder.Acquire(c.request.Context(), place, ownership)
		if rejection != nil {
			return rejection
		}
		defer func() { turn.Release(!errors.Is(err, actor.ErrNotOwner)) }()
		c.epoch, prepare = ownership, httpbody.PrepareCall
	}
	if c.body, c.pump, err = prepare(h.budget, w, c.request); err != nil {
		c.body.Release()
		return err
	}
	return c.deliver(h)
}

// deliver posts the request as an event. The body is released on error, or when the event ends.
func (c *incomingRequest) deliver(h *Host) (err error) {
	defer func() {
		if err != nil {
			c.body.Release()
		}
	}()
	if err := c.identity.Validate(); err != nil {
		return err
	}
	whole := c.body.Bytes()
	key, err := idempotency.KeyOf(c.request, c.socket, c.identity, whole)
	if err == nil && key != nil && c.pump != nil {
		err = actor.ErrKeyedBody
	}
	if err != nil {
		return err
	}
	if key != nil {
		key.Client = key.ClientOf(h.keys.secret, c.identity, requestmeta.ClientIP(c.request.Context()))
	}
	session, r, err := sessionOf(c.request, c.socket, c.identity)
	if err != nil {
		return err
	}
	a, socket, pump := c.pipe, c.socket, c.pump
	resumeOnly := socket != actor.SocketID{} && slices.Contains(offers(c.request), resumeProtocol)
	ev := newEvent(events.Request, a.Fail)
	ev.size, ev.requestBody, ev.name, ev.epoch = int64(len(whole)), c.body, c.target.Name, c.epoch
	ev.key, ev.identity, ev.caller.skip, ev.parentSpan = key, c.identity, a.Abandoned, c.span
	ev.followUp, ev.fromObject = requestmeta.IsFollowUp(r), c.fromObject
	ev.chain, ev.stub = c.chain, c.stub
	ev.body = func(ctx context.Context, ev *event) {
		w := &responseWriter{
			act: ev.act, ev: ev, ctx: ctx, pipe: a, upgrade: socket, session: session, head: r.Method == http.MethodHead,
			header: make(http.Header), resumeOnly: resumeOnly,
		}
		w.serve(r, pump)
	}
	c.body.SetResponse(a)
	_, err = h.deliver(c.target, ev)
	return err
}

// deliver posts an event to the object's activation, which it starts if there is none.
func (h *Host) deliver(target record.Target, ev *event) (full <-chan struct{}, err error) {
	h.work.count(ev, 1)
	for {
		var act *activation
		var posted bool
		if act, posted, err = h.activation(target, ev); err != nil || posted {
			break
		}
		if full, err = act.post(ev); !errors.Is(err, errPostEnded) {
			break
		}
	}
	if err != nil {
		h.work.count(ev, -1)
	}
	return full, err
}

// deliverStored is like deliver, but looks up the object's class in the store. If the error is
// ErrMailboxFull, it also returns a channel that is closed when there may be room.
func (h *Host) deliverStored(object actor.ID, ev *event) (full <-chan struct{}, err error) {
	if act := h.activations.get(object); act != nil {
		return h.deliver(act.target, ev)
	}
	// Check ownership first: on any other node, the record may be missing because the store is behind.
	if _, err := h.committer.Ownership(object); err != nil {
		return nil, err
	}
	target, err := h.target(object)
	if err != nil {
		return nil, err
	}
	return h.deliver(target, ev)
}

// target looks up the class of a stored object. The storage version is checked here, because an
// activation that fails to start would not notify a gateway that is attaching. The error is a
// StorageVersionError if the object holds data from a newer version of the class.
func (h *Host) target(object actor.ID) (record.Target, error) {
	if act := h.activations.get(object); act != nil {
		return act.target, nil
	}
	stored, ok, err := h.store.Object(object)
	if err != nil {
		return record.Target{}, err
	}
	if !ok {
		return record.Target{}, fmt.Errorf("%w: object %s has no record", actor.ErrUnknownClass, object)
	}
	if damaged, err := h.store.Damaged(object); err != nil || damaged {
		return record.Target{}, cmp.Or(err, actor.ErrDamaged)
	}
	if class, err := h.classes.Find(stored.Class); err == nil && stored.Version > class.Version {
		empty, err := h.store.Empty(object)
		if err == nil && !empty {
			err = &StorageVersionError{Stored: stored.Version, Known: class.Version}
		}
		if err != nil {
			return record.Target{}, err
		}
	}
	return record.Target{Class: stored.Class, ID: object, Name: stored.Name}, nil
}

// activation returns the object's activation, starting one if needed. If it starts one, it also
// queues the given event, which may be nil. posted reports whether the event was queued.
func (h *Host) activation(target record.Target, first *event) (act *activation, posted bool, err error) {
	for {
		ownership, class, err := h.mayRun(target, first)
		if err != nil {
			return nil, false, err
		}
		act, began, err := h.activations.getOrStart(target.ID, class, func(prev *activation) *activation {
			return h.startActivation(newActivation(h, target, class, ownership), prev, first)
		})
		if err != nil || began || act.ownership == ownership {
			return act, began && first != nil, err
		}
		act.fence(actor.ErrNotOwner, 0)
	}
}

// mayRun checks that this node may run the given event, and returns the object's ownership epoch and class.
func (h *Host) mayRun(target record.Target, first *event) (ownership uint64, class *registry.Class, err error) {
	if ownership, err = h.committer.Ownership(target.ID); err != nil {
		return 0, nil, err
	}
	if class, err = h.classes.Find(target.Class); err != nil {
		return 0, nil, err
	}
	switch {
	case first == nil:
	case first.epoch != 0 && first.epoch != ownership:
		return 0, nil, actor.ErrNotOwner
	case first.kind == events.Request && !first.followUp && h.shards.blocks(target.ID, first.chain) != nil:
		return 0, nil, actor.ErrNotOwner // the retry waits in Dispatch
	case first.kind == events.ClearQuarantine:
		return ownership, class, nil
	}
	if wait := h.quarantines.Remaining(target.ID); wait > 0 {
		return 0, nil, &QuarantineError{Wait: wait}
	}
	return ownership, class, nil
}

// startActivation starts act as the successor of prev. It queues the given event before the startup
// begins, so that a failed startup also fails the event. Both prev and the event may be nil.
func (h *Host) startActivation(act, prev *activation, first *event) *activation {
	var waiting []*event
	if prev != nil {
		waiting = prev.takeSuccessors()
	}
	if first != nil {
		waiting = append(waiting, first)
	}
	h.work.spawn(newStartup(act, prev, waiting).run)
	return act
}

func (h *Host) eventDone(act *activation, ev *event, now time.Duration) {
	h.activations.touch(act, ev.progress.ran+eventOverhead, h.runners.origin.Add(now))
	h.events.EventDone(ev.kind, ev.progress.began-ev.progress.posted, now-ev.progress.began)
	h.work.count(ev, -1)
}

// Activate starts the object and waits until its constructor has run.
func (h *Host) Activate(ctx context.Context, target record.Target) error {
	outcome := make(chan error, 2) // the activation can fail while the body runs
	ev := newEvent(events.Import, func(err error) { outcome <- err })
	ev.name = target.Name
	ev.body = func(context.Context, *event) { outcome <- nil }
	if _, err := h.deliver(target, ev); err != nil {
		return err
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
