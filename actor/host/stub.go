package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/httpbody"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// Object implements actor.State.
func (s *State) Object(class, name string) actor.Stub {
	return s.stub(class, name, func(ids record.IDSource) (actor.ID, error) { return ids.Named(name) })
}

// ObjectByID implements actor.State.
func (s *State) ObjectByID(class, id string) actor.Stub {
	return s.stub(class, "", func(ids record.IDSource) (actor.ID, error) { return ids.Parse(id) })
}

// NewObject implements actor.State.
func (s *State) NewObject(class string) actor.Stub {
	return s.stub(class, "", func(ids record.IDSource) (actor.ID, error) { return ids.Unique(), nil })
}

func (s *State) stub(class, name string, idOf func(record.IDSource) (actor.ID, error)) *Stub {
	ids, ok := s.act.host.IDs(class)
	if !ok {
		return &Stub{err: fmt.Errorf("%w: %q", actor.ErrUnknownClass, class)}
	}
	id, err := idOf(ids)
	if err != nil {
		return &Stub{err: err}
	}
	return &Stub{act: s.act, target: record.Target{Class: ids.IDName(), ID: id, Name: name}, sequence: s.act.host.callOrder.NewSequence()}
}

// Stub implements actor.Stub.
type Stub struct {
	err      error // if not nil, the other fields are zero
	act      *activation
	target   record.Target
	sequence *callorder.Sequence
}

// ID implements actor.Stub.
func (s *Stub) ID() actor.ID { return s.target.ID }

// Err implements actor.Stub.
func (s *Stub) Err() error { return s.err }

// Do implements actor.Stub.
func (s *Stub) Do(ctx context.Context, r *http.Request) (*http.Response, error) {
	call, err := s.Start(ctx, r)
	if err != nil {
		return nil, err
	}
	return call.Response(ctx)
}

// Start implements actor.Stub.
func (s *Stub) Start(ctx context.Context, r *http.Request) (actor.Call, error) {
	call, err := s.start(ctx, r, actor.SocketID{})
	if err != nil {
		return nil, err
	}
	return call, nil
}

func (s *Stub) start(ctx context.Context, r *http.Request, socket actor.SocketID) (*Call, error) {
	if s.err != nil {
		return nil, s.err
	}
	whole, pump, err := httpbody.OfCall(r)
	if err != nil {
		return nil, err
	}
	inner := r.Clone(context.Background())
	inner.RequestURI, inner.GetBody = r.URL.RequestURI(), nil
	requestmeta.CleanCallHeader(ctx, r.Context(), inner.Header)
	requestmeta.DropReservedHeaders(inner.Trailer)
	inner.Host = cmp.Or(inner.Host, r.URL.Host)
	c := &Call{
		act: s.act, target: s.target, sequence: s.sequence, socket: socket, request: inner, whole: whole, pump: pump,
		identity: actor.IdentityOf(ctx), pipe: httpbody.NewPipe(tracing.SpanOf(ctx).Call(s.target.Class, s.target.ID)),
	}
	s.act.mu.Lock()
	ev, err := s.act.holderLocked(ctx)
	if err == nil {
		c.chain = ev.chainOfCallLocked()
	}
	s.act.mu.Unlock()
	if err == nil {
		err = s.act.emit(ctx, !requestmeta.IsRepeatable(ctx), c.send)
	}
	if err != nil {
		c.pipe.Span().End(err)
		c.close()
		return nil, err
	}
	return c, nil
}

// Call implements actor.Call.
type Call struct {
	// Immutable.
	act      *activation
	target   record.Target
	sequence *callorder.Sequence // of its stub
	socket   actor.SocketID      // non-zero for a WebSocket upgrade
	identity actor.Identity      // on whose behalf the call is made
	request  *http.Request
	whole    []byte         // a buffered body
	pump     *httpbody.Pump // a streamed body, or nil
	pipe     *httpbody.Pipe
	chain    int64 // see event.chainOfCallLocked

	dials  *ClientSocket // the client end of socket, or nil
	number uint64        // position in sequence, assigned when the call is sent
}

// send is called by the output gate, so a stub's calls are sent in the order in which they were
// started. A local call is posted directly, and a remote call gets a goroutine.
func (c *Call) send(err error) {
	if err == nil {
		err = c.dispatch()
	}
	if err != nil {
		c.pipe.Fail(err)
		c.stopBody()
	}
}

func (c *Call) dispatch() error {
	h := c.act.host
	ownership, _, err := h.admit(c.target)
	standalone := h.standalone()
	if err != nil && (standalone || !errors.Is(err, actor.ErrNotOwner)) {
		return err
	}
	if c.socket != (actor.SocketID{}) && !standalone {
		ownership = 0 // always use the network, which must track the socket to reconnect it after a failover
	}
	number, direct, err := c.sequence.Next(ownership)
	if err != nil {
		return err
	}
	c.number = number
	c.pipe.OnSettle((*pipedCall)(c), direct && !standalone && c.pump == nil) // a streamed body cannot be resent
	switch {
	case standalone:
		return c.post(0)
	case direct:
		err := c.post(ownership)
		if !errors.Is(err, actor.ErrNotOwner) {
			return err
		}
		c.sequence.MarkRouted()
		c.pipe.OnSettle((*pipedCall)(c), false)
	}
	return h.work.trySpawn(func() { c.route(c.pipe) })
}

// post delivers the call to a local object. A non-zero ownership must match the object's current epoch.
func (c *Call) post(ownership uint64) error {
	h := c.act.host
	p := incomingRequest{
		request: c.request, target: c.target, socket: c.socket, epoch: ownership,
		body: httpbody.NewBuffer(h.budget, c.whole), pump: c.pump, pipe: c.pipe, identity: c.identity, fromObject: true, span: c.pipe.Span(),
		chain: c.chain, stub: c.sequence.StubID(),
	}
	return p.deliver(h)
}

// pipedCall is a Call as its pipe sees it.
type pipedCall Call

// Settle implements httpbody.Call.
func (c *pipedCall) Settle() { c.sequence.Settle(c.number) }

// Resend implements httpbody.Call. It routes a local call through the network after its target has moved.
func (c *pipedCall) Resend(next *httpbody.Pipe) {
	c.sequence.MarkRouted()
	next.OnSettle(c, false)
	if err := c.act.host.work.trySpawn(func() { (*Call)(c).route(next) }); err != nil {
		next.Fail(err)
	}
}

// route sends the call through the network. It returns when the response ends or is abandoned, or
// the calling activation ends.
func (c *Call) route(a *httpbody.Pipe) {
	h := c.act.host
	h.budget.Add(membudget.Objects, int64(len(c.whole)))
	defer h.budget.Add(membudget.Objects, -int64(len(c.whole)))
	ctx, cancel := context.WithCancel(&eventContext{done: c.act.lifecycle.done})
	defer cancel()
	a.OnLeave(cancel)
	if !h.fault.Has(fault.NoCallOrder) {
		ctx = callorder.WithPosition(ctx, func() callorder.Position { return c.sequence.Position(c.number, c.chain) })
	}
	r := c.request.WithContext(actor.WithIdentity(tracing.WithSpan(ctx, a.Span()), c.identity))
	r.Body, r.ContentLength = httpbody.Of(c.whole), int64(len(c.whole))
	if c.pump != nil {
		defer c.pump.Stop()
		r.Body, r.ContentLength = c.pump.Reader(), -1
	}
	a.Serve(ctx.Done(), func(w http.ResponseWriter) error { return h.network.Dispatch(w, r, c.target, c.socket) })
}

// Response implements actor.Call.
func (c *Call) Response(ctx context.Context) (*http.Response, error) {
	var head httpbody.Chunk
	var failure error
	err := c.act.state.Yield(ctx, func() { head, failure = c.pipe.Receive(ctx.Done()) })
	if err == nil {
		err = failure
	}
	if errors.Is(err, actor.ErrCallerLeft) {
		err = fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(ctx))
	}
	return c.response(head, err, ctx.Done(), func(f func()) error { return c.act.state.Yield(ctx, f) })
}

// Notify implements actor.Call.
func (c *Call) Notify(f func(*http.Response, error)) {
	c.pipe.WhenReady(func() {
		_ = c.act.host.work.trySpawn(func() {
			head, err := c.pipe.Receive(nil)
			if errors.Is(err, actor.ErrCallerLeft) {
				err = fmt.Errorf("%w: the call was cancelled", actor.ErrOutcomeUnknown)
			}
			//nolint:bodyclose // whoever is notified closes it
			f(c.response(head, err, c.act.lifecycle.done, func(wait func()) error { wait(); return nil }))
		})
	})
}

// Cancel implements actor.Call.
func (c *Call) Cancel() { c.close() }

// response builds the response from its first chunk. When a read of the body has to block, it does
// so inside the wait function. Closing the given channel cancels the read.
func (c *Call) response(head httpbody.Chunk, err error, left <-chan struct{}, wait func(func()) error) (*http.Response, error) {
	if c.dials != nil && (err != nil || head.Status != http.StatusSwitchingProtocols) {
		c.dials.lost()
	}
	if err != nil {
		c.close()
		return nil, err
	}
	resp := &http.Response{
		Status: http.StatusText(head.Status), StatusCode: head.Status, Header: head.Header,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, ContentLength: -1, Trailer: make(http.Header),
	}
	if head.End {
		c.close()
		resp.ContentLength = int64(len(head.Body))
		resp.Body = io.NopCloser(bytes.NewReader(head.Body))
		return resp, nil
	}
	resp.Body = &callBodyReader{call: c, Reader: c.pipe.Reader(head, resp.Trailer, left, wait)}
	return resp, nil
}

func (c *Call) close() {
	c.pipe.Abandon()
	c.stopBody()
}

func (c *Call) stopBody() {
	if c.pump != nil {
		c.pump.Stop()
	}
}

type callBodyReader struct {
	io.Reader
	call *Call
}

func (b *callBodyReader) Close() error {
	b.call.close()
	return nil
}
