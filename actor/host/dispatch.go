package host

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Dispatch delivers a request to an object and writes the response to w on the calling goroutine.
// After an error nothing has been written; a failure after the headers panics with
// http.ErrAbortHandler. If the client disconnects, Dispatch returns ErrCallerLeft and the handler
// continues. Object calls are admitted in the order of their stub.
//
// A non-zero socket identifies the connection of a WebSocket upgrade. If the object accepts it, the
// gateway gets FrameOpen before w gets status 101.
func (h *Host) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	if h.work.isClosing() {
		return h.reject(actor.ErrClosing)
	}
	_, fromObject := callorder.PositionOf(r.Context())
	if err := h.shards.awaitBarrier(r.Context(), target.ID, !fromObject, h.work.closing); err != nil {
		if errors.Is(err, actor.ErrCallerLeft) {
			return err
		}
		return h.reject(err)
	}
	ownership, class, err := h.admit(target)
	if err == nil && !fromObject && !class.AllowsClient(r) {
		err = actor.ErrInternalOnly
	}
	if err != nil {
		return h.reject(err)
	}
	c := &incomingRequest{request: r, target: target, socket: socket, pipe: newClientPipe(h.budget, w, r)}
	err = c.receive(h, w, ownership)
	if c.pump != nil {
		defer c.pump.stop()
	}
	if err != nil {
		return h.reject(err)
	}
	return c.pipe.copyTo(w, r)
}

func (h *Host) reject(err error) error {
	h.events.Rejected(err)
	return err
}

// admit checks memory, ownership and class before any work is done for a request.
func (h *Host) admit(target record.Target) (ownership uint64, class *registeredClass, err error) {
	if h.budget.ObjectsFull() {
		return 0, nil, actor.ErrOverloaded
	}
	if ownership, err = h.committer.Ownership(target.ID); err != nil {
		return 0, nil, err
	}
	if class, err = h.classes.runnable(target); err != nil {
		return 0, nil, err
	}
	return ownership, class, nil
}

// incomingRequest is a request that has not reached its object's mailbox yet.
type incomingRequest struct {
	request *http.Request
	target  record.Target
	socket  actor.SocketID // non-zero for a WebSocket upgrade
	epoch   uint64         // required ownership epoch; 0 means any
	body    *bufferedBody  // nil if the body is empty or streamed
	pump    *bodyPump      // the caller stops it
	pipe    *responsePipe
}

// receive enforces call order, prepares the body, and delivers a request from the network.
func (c *incomingRequest) receive(h *Host, w http.ResponseWriter, ownership uint64) (err error) {
	place, ordered := callorder.PositionOf(c.request.Context())
	prepare := prepareBody
	if ordered {
		turn, rejection := h.callOrder.Acquire(c.request.Context(), place, ownership)
		if rejection != nil {
			return rejection
		}
		defer func() { turn.Release(!errors.Is(err, actor.ErrNotOwner)) }()
		c.epoch, prepare = ownership, prepareCallBody
	}
	if c.body, c.pump, err = prepare(h.budget, w, c.request); err != nil {
		c.body.release()
		return err
	}
	return c.deliver(h)
}

// deliver posts the request as an event. The body is released on error, or when the event ends.
func (c *incomingRequest) deliver(h *Host) (err error) {
	defer func() {
		if err != nil {
			c.body.release()
		}
	}()
	whole := c.body.bytes()
	key, err := idempotency.KeyOf(c.request, c.socket, whole)
	if err == nil && key != nil && c.pump != nil {
		err = actor.ErrKeyedBody
	}
	if err != nil {
		return err
	}
	if key != nil {
		key.Client = h.keys.clientOf(c.request)
	}
	session, r, err := sessionOf(c.request, c.socket)
	if err != nil {
		return err
	}
	a, socket, pump := c.pipe, c.socket, c.pump
	ev := newEvent(events.Request, a.fail)
	ev.size, ev.requestBody, ev.name, ev.epoch = int64(len(whole)), c.body, c.target.Name, c.epoch
	ev.key, ev.caller.skip = key, a.abandoned
	ev.body = func(ctx context.Context, ev *event) {
		w := &responseWriter{
			act: ev.act, ev: ev, ctx: ctx, pipe: a, upgrade: socket, session: session, head: r.Method == http.MethodHead,
			header: make(http.Header),
		}
		w.serve(r, pump)
	}
	c.body.setResponse(a)
	_, err = h.deliver(c.target, ev)
	return err
}

// serve is the body of a request event.
func (w *responseWriter) serve(r *http.Request, pump *bodyPump) {
	whole, ok := w.ev.requestBody.begin()
	if !ok || !w.claimKey() {
		return
	}
	r = r.WithContext(w.ctx)
	r.Body = wholeBody(whole)
	if pump != nil {
		if pump.conn == nil {
			defer pump.stop() // a local object call has no Dispatch to stop it
		}
		r.Body = &streamedBody{act: w.act, ctx: w.ctx, pump: pump}
	}
	if w.resume(r) {
		return
	}
	defer func() {
		if p := recover(); p != nil && (p != http.ErrAbortHandler || !w.abort()) { //nolint:errorlint // as net/http compares it
			panic(p)
		}
	}()
	w.act.object.ServeHTTP(w, r)
	w.finish()
}
