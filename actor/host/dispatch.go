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

// Dispatch runs one HTTP-shaped call on an object and writes its answer to w, on
// the caller's goroutine. An error means that nothing was written to w; it says
// what is known of the call: certainly not run, failed, or unknown. A failure
// after the head was written panics with http.ErrAbortHandler. If the client
// leaves, Dispatch returns ErrCallerLeft and the event goes on.
//
// A call with a place among those of its stub (PlaceOf) waits for its turn.
//
// A socket that is not zero is the one that the request asks for. If the object
// accepts it, Dispatch calls w.WriteHeader(101), after its gateway got FrameOpen.
func (h *Host) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	if h.work.isClosing() {
		return h.refused(actor.ErrClosing)
	}
	_, fromObject := callorder.PositionOf(r.Context())
	if err := h.shards.enter(r.Context(), target.ID, !fromObject, h.work.closing); err != nil {
		if errors.Is(err, actor.ErrCallerLeft) {
			return err
		}
		return h.refused(err)
	}
	ownership, class, err := h.admit(target)
	if err == nil && !fromObject && !class.AllowsClient(r) {
		err = actor.ErrInternalOnly
	}
	if err != nil {
		return h.refused(err)
	}
	c := &posting{request: r, target: target, socket: socket, answer: newClientAnswer(h.ledger, w, r)}
	err = c.arrive(h, w, ownership)
	if c.pump != nil {
		defer c.pump.stop()
	}
	if err != nil {
		return h.refused(err)
	}
	return c.answer.copyTo(w, r)
}

func (h *Host) refused(err error) error {
	h.events.Rejected(err)
	return err
}

// admit refuses a call before anything is done for it, and returns the ownership
// under which it may run, and its class.
func (h *Host) admit(target record.Target) (ownership uint64, class *hostClass, err error) {
	if h.ledger.ObjectsFull() {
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

// posting is a call on its way into the mailbox of its object.
type posting struct {
	request *http.Request
	target  record.Target
	socket  actor.SocketID // that it asks for; zero = none
	under   uint64         // the ownership under which it must be posted; 0 = any
	body    *heldBody      // nil = there is none, or pump reads it
	pump    *bodyPump      // the caller stops it
	answer  *answer
}

// arrive delivers a call that came over the network, in its turn if it has a place.
func (c *posting) arrive(h *Host, w http.ResponseWriter, ownership uint64) (err error) {
	place, ordered := callorder.PositionOf(c.request.Context())
	prepare := prepareBody
	if ordered {
		turn, refusal := h.turns.Acquire(c.request.Context(), place, ownership)
		if refusal != nil {
			return refusal
		}
		defer func() { turn.Release(!errors.Is(err, actor.ErrNotOwner)) }()
		c.under, prepare = ownership, prepareCallBody
	}
	if c.body, c.pump, err = prepare(h.ledger, w, c.request); err != nil {
		c.body.release()
		return err
	}
	return c.deliver(h)
}

// deliver delivers the call as a request event. It is refused with ErrNotOwner if it cannot
// be posted under its ownership. The body is released, at the latest when the event is over.
func (c *posting) deliver(h *Host) (err error) {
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
	a, socket, pump := c.answer, c.socket, c.pump
	ev := newEvent(events.Request, a.fail)
	ev.size, ev.held, ev.name, ev.under = int64(len(whole)), c.body, c.target.Name, c.under
	ev.key, ev.caller.skip = key, a.abandoned
	ev.body = func(ctx context.Context, ev *event) {
		w := &responseWriter{
			act: ev.act, ev: ev, ctx: ctx, answer: a, upgrade: socket, session: session, head: r.Method == http.MethodHead,
			header: make(http.Header),
		}
		w.serve(r, pump)
	}
	c.body.wait(a)
	_, err = h.deliver(c.target, ev)
	return err
}

// serve runs the call that the writer answers.
func (w *responseWriter) serve(r *http.Request, pump *bodyPump) {
	whole, ok := w.ev.held.begin()
	if !ok || !w.claim() {
		return
	}
	r = r.WithContext(w.ctx)
	r.Body = wholeBody(whole)
	if pump != nil {
		if pump.conn == nil {
			defer pump.stop() // nobody else waits for what another object still sends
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
