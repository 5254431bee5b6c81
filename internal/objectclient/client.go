package objectclient

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/transport/forward"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// Client creates object handles and tracks their requests in flight.
type Client struct {
	host    *host.Host
	router  *forward.Router
	gateway *gateway.Gateway
	tracer  *tracing.Tracer // may be nil
	ctx     context.Context // canceled when Close aborts the remaining requests
	cancel  context.CancelFunc

	mu      sync.Mutex // guards stopped, and orders running.Go before running.Wait
	stopped bool
	running compute.Goroutines // done callbacks may run JavaScript
}

// New returns a client that resolves IDs with host and sends requests through router. gateway holds
// the sockets that Workers open to objects. tracer may be nil.
func New(host *host.Host, router *forward.Router, gateway *gateway.Gateway, tracer *tracing.Tracer) *Client {
	ctx, cancel := context.WithCancel(context.Background())
	return &Client{host: host, router: router, gateway: gateway, tracer: tracer, ctx: ctx, cancel: cancel}
}

// Context derives a context from caller that is also canceled when Close aborts requests.
func (c *Client) Context(caller context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(caller)
	stop := context.AfterFunc(c.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// spawn runs a request on its own goroutine. It fails after Close.
func (c *Client) spawn(call func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return actor.ErrClosing
	}
	c.running.Go(func() {
		compute.GrowStack()
		call()
	})
	return nil
}

// Close rejects new requests and waits for those in flight. It aborts them when ctx is done.
func (c *Client) Close(ctx context.Context) {
	c.mu.Lock()
	c.stopped = true
	c.mu.Unlock()
	stop := context.AfterFunc(ctx, c.cancel)
	c.running.Wait()
	stop()
	c.cancel()
}

// Object returns a handle to the named object.
func (c *Client) Object(class, name string) *Object {
	return c.object(class, name, func(ids record.IDSource) (actor.ID, error) { return ids.Named(name) })
}

// ObjectByID returns a handle to the object with the given hexadecimal ID.
func (c *Client) ObjectByID(class, id string) *Object {
	return c.object(class, "", func(ids record.IDSource) (actor.ID, error) { return ids.Parse(id) })
}

// NewObject returns a handle to an object with a new unique ID.
func (c *Client) NewObject(class string) *Object {
	return c.object(class, "", func(ids record.IDSource) (actor.ID, error) { return ids.Unique(), nil })
}

func (c *Client) object(class, name string, id func(record.IDSource) (actor.ID, error)) *Object {
	o := &Object{client: c, Class: class, sequence: c.host.NewSequence()}
	ids, ok := c.host.IDs(class)
	if !ok {
		o.Err = fmt.Errorf("%w: %q", actor.ErrUnknownClass, class)
		return o
	}
	o.Target = record.Target{Class: ids.IDName(), Name: name}
	o.Target.ID, o.Err = id(ids)
	return o
}

// Object is a handle to one object, which may be on any node. The exported fields are read-only.
type Object struct {
	Class  string // the current class name; Target.Class is the name from which object IDs are derived
	Target record.Target
	Err    error // non-nil if the class, name or ID is invalid

	client   *Client
	sequence *callorder.Sequence // orders the requests sent by Start
}

// Do sends a request and waits for the response headers. See holdfast.Object.Do for the contract.
func (o *Object) Do(ctx context.Context, r *http.Request) (*http.Response, error) {
	type outcome struct {
		response *http.Response
		err      error
	}
	done := make(chan outcome, 1)
	if err := o.start(ctx, r, nil, func(response *http.Response, err error) { done <- outcome{response, err} }); err != nil {
		return nil, err
	}
	result := <-done
	return result.response, result.err
}

// Start sends a request asynchronously. Requests started on the same handle are delivered in order.
// See holdfast.Object.Start for the contract.
func (o *Object) Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error {
	return o.start(ctx, r, o.sequence, done)
}

// start sends a request. If sequence is nil, the request is not ordered relative to others.
func (o *Object) start(ctx context.Context, r *http.Request, sequence *callorder.Sequence, done func(*http.Response, error)) (err error) {
	w := &responseWriter{header: make(http.Header), done: done, client: o.client}
	w.span = o.client.tracer.Adopt(ctx).Call(o.Class, o.Target.ID)
	ctx, w.cancel = o.client.Context(tracing.WithSpan(ctx, w.span))
	w.ctx = ctx
	defer func() {
		if err != nil {
			w.span.End(err)
			w.settle()
			w.cancel()
		}
	}()
	if body := r.Body; body != nil && body != http.NoBody {
		context.AfterFunc(ctx, func() { _ = body.Close() }) // unblocks a pending read
	}
	if o.Err != nil {
		return o.Err
	}
	if sequence != nil {
		if w.number, _, err = sequence.Next(0); err != nil {
			return err
		}
		w.sequence = sequence
		chain := callorder.ChainOf(ctx)
		ctx = callorder.WithPosition(ctx, func() callorder.Position { return sequence.Position(w.number, chain) })
	}
	inner := toServerRequest(ctx, r)
	socket, err := o.socketFor(inner)
	if err != nil {
		return err
	}
	return o.client.spawn(func() {
		if sequence != nil {
			runtime.Gosched() // Workers use Start; see "Order of work" in objects/js/DESIGN.md
		}
		w.finish(w.run(func() error { return o.client.router.Dispatch(w, inner, o.Target, socket) }))
	})
}

// toServerRequest converts an outgoing request to the form that a handler receives.
func toServerRequest(ctx context.Context, r *http.Request) *http.Request {
	inner := r.Clone(ctx)
	inner.RequestURI = r.URL.RequestURI()
	switch {
	case inner.Body == nil:
		inner.Body = http.NoBody
	case inner.Body != http.NoBody && inner.ContentLength == 0:
		inner.ContentLength = -1 // 0 means unknown in a client request, but empty in a server request
	}
	requestmeta.CleanCallHeader(ctx, r.Context(), inner.Header)
	return inner
}

// socketFor returns the socket for a WebSocket upgrade: a new one if the caller asks for that, and
// otherwise the client's.
func (o *Object) socketFor(r *http.Request) (id actor.SocketID, err error) {
	if strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		if dial := record.SocketDialOf(r.Context()); dial != nil {
			r.Header.Set("Connection", "Upgrade")
			id, dial.Socket, err = o.client.gateway.Dial(r, o.Target, o.Class)
			return id, err
		}
	}
	if !websocket.IsWebSocketUpgrade(r) {
		return actor.SocketID{}, nil
	}
	return gateway.ClaimUpgrade(r, o.Target, o.Class)
}
