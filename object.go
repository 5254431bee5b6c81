package holdfast

import (
	"context"
	"fmt"
	"net/http"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// Object reaches one object from the program that runs the node. The object may live
// on any node of the cluster; it comes to life with its first call.
type Object struct {
	node   *Node
	class  string // as it is called now; target has the name from which IDs derive
	target record.Target
	err    error // there is no such object; every call returns it

	sequence *callorder.Sequence // of the calls by Start
}

// Object returns the object of a class with that name.
func (n *Node) Object(class, name string) *Object {
	return n.object(class, name, func(ids record.IDSource) (actor.ID, error) { return ids.Named(name) })
}

// ObjectByID returns the object of a class with that ID, 64 hexadecimal digits.
func (n *Node) ObjectByID(class, id string) *Object {
	return n.object(class, "", func(ids record.IDSource) (actor.ID, error) { return ids.Parse(id) })
}

// NewObject returns an object of a class that never was, and has only an ID.
func (n *Node) NewObject(class string) *Object {
	return n.object(class, "", func(ids record.IDSource) (actor.ID, error) { return ids.Unique(), nil })
}

func (n *Node) object(class, name string, id func(record.IDSource) (actor.ID, error)) *Object {
	o := &Object{node: n, class: class, sequence: n.host.NewSequence()}
	ids, ok := n.host.IDs(class)
	if !ok {
		o.err = fmt.Errorf("%w: %q", actor.ErrUnknownClass, class)
		return o
	}
	o.target = record.Target{Class: ids.IDName(), Name: name}
	o.target.ID, o.err = id(ids)
	return o
}

// ID returns the object's ID. It is zero if there is no such object.
func (o *Object) ID() actor.ID { return o.target.ID }

// Err returns why there can be no such object: its class, name or ID is not valid. It is what each call returns.
func (o *Object) Err() error { return o.err }

// Do makes a call and returns the head of its answer; the body has to be closed. The
// URL's host means nothing: path, query, header and body reach the object. [actor.Invoke]
// calls a typed method in this way.
//
// The error says what is known of the call, as for a call between objects: it certainly
// did not run, or nobody can tell ([actor.ErrOutcomeUnknown]), which is also what the end
// of ctx gives once the call has been sent. An answer that breaks off ends its body with
// such an error. Trailers are left out. The request's body is closed when the call is over.
//
// A program that answers a client's request for a WebSocket passes it on by a request with the header
// Upgrade and a context made of the client's. The first one takes the socket along. If the object accepts
// it the answer has status 101, with which the program has to answer, too.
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

// Start starts a call and does not wait for it. After an error it was not sent. Otherwise done is called once with what Do would
// return, on a goroutine for which the node waits when it stops. The object
// admits the calls that were started by the same Object in their order, as those of an
// [actor.Stub]; there is no order between two Objects. At most 1024 of them may be without an answer: one more is
// refused with [actor.ErrOverloaded].
func (o *Object) Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error {
	return o.start(ctx, r, o.sequence, done)
}

// start starts a call that has a place in the sequence; nil: it has none.
func (o *Object) start(ctx context.Context, r *http.Request, sequence *callorder.Sequence, done func(*http.Response, error)) (err error) {
	w := &reply{header: make(http.Header), done: done, calls: o.node.calls, settle: func() {}}
	ctx, w.cancel = o.node.calls.context(ctx)
	w.ctx = ctx
	defer func() {
		if err != nil {
			w.settle()
			w.cancel()
		}
	}()
	if body := r.Body; body != nil && body != http.NoBody {
		context.AfterFunc(ctx, func() { _ = body.Close() }) // it ends a read that may never return
	}
	if o.err != nil {
		return o.err
	}
	if sequence != nil {
		number, _, err := sequence.Next(0)
		if err != nil {
			return err
		}
		w.settle = func() { sequence.Settle(number) }
		ctx = callorder.WithPlace(ctx, func() callorder.Place { return sequence.Place(number) })
	}
	inner := received(ctx, r)
	socket, err := o.socketFor(inner)
	if err != nil {
		return err
	}
	return o.node.calls.begin(func() {
		compute.GrowStack() // done may run a turn of an interpreter
		w.finish(w.run(func() error { return o.node.router.Dispatch(w, inner, o.target, socket) }))
	})
}

// received returns a copy of a request to be sent, as a server would get it.
func received(ctx context.Context, r *http.Request) *http.Request {
	inner := r.Clone(ctx)
	inner.RequestURI = r.URL.RequestURI()
	switch {
	case inner.Body == nil:
		inner.Body = http.NoBody
	case inner.Body != http.NoBody && inner.ContentLength == 0:
		inner.ContentLength = -1 // 0 is unknown to who sends a request, and no body to who gets it
	}
	actor.CleanCallHeader(inner.Header, r.Context())
	return inner
}

// socketFor returns the socket of the client for whom the program asks the object for one.
func (o *Object) socketFor(r *http.Request) (actor.SocketID, error) {
	if !websocket.IsWebSocketUpgrade(r) {
		return actor.SocketID{}, nil
	}
	return gateway.Redeem(r, o.target, o.class)
}
