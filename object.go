package holdfast

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/internal/objectclient"
)

// Object is a handle through which the embedding program reaches one object, on whichever node
// owns it. Creating a handle does no I/O; the first request activates the object. Like a client, it
// cannot reach internal classes and methods.
type Object struct {
	node   *node.Node
	handle *objectclient.Object
}

// Object returns a handle to the object with the given class and name.
func (n *Node) Object(class, name string) *Object {
	return &Object{n.node(), n.node().Objects().Object(class, name)}
}

// ObjectByID returns a handle to the object with the given class and ID of 64 hexadecimal digits.
func (n *Node) ObjectByID(class, id string) *Object {
	return &Object{n.node(), n.node().Objects().ObjectByID(class, id)}
}

// NewObject returns a handle to a new object that has a unique ID and no name.
func (n *Node) NewObject(class string) *Object {
	return &Object{n.node(), n.node().Objects().NewObject(class)}
}

// ID returns the object's ID. If [Object.Err] reports an error, the ID is zero.
func (o *Object) ID() actor.ID { return o.handle.Target.ID }

// Err returns an error if the class, name or ID is invalid. Every request fails with that error.
func (o *Object) Err() error { return o.handle.Err }

// Do sends a request to the object and returns once the response headers have arrived. The caller must
// close the response body; the request body is closed when the request ends. The URL's host is ignored
// and trailers are dropped. To call a typed method, use [actor.Invoke].
//
// Errors are the same as for calls between objects. If the error matches [actor.ErrOutcomeUnknown], the
// request may have taken effect. That error also results from canceling ctx after the request was sent,
// and from reading the body of an aborted response.
//
// A handler returned by HTTPConfig.Route can forward a client's WebSocket. To do so, it sends a
// request with the Upgrade header and a context derived from the client's request. Only the first such
// request gets the socket. If the response has status 101, the handler must also respond with 101.
func (o *Object) Do(ctx context.Context, r *http.Request) (*http.Response, error) {
	return o.handle.Do(ctx, r)
}

// Start is the asynchronous form of [Object.Do]. If it returns an error, the request was not sent.
// Otherwise done is called exactly once, on a goroutine that [Node.Shutdown] waits for.
//
// Requests started on the same handle reach the object in order, as with an [actor.Stub]. At most
// 1024 may be outstanding; further ones are rejected with [actor.ErrOverloaded].
func (o *Object) Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error {
	return o.handle.Start(ctx, r, done)
}

// ClearQuarantine resets the object's failure count, so that it can run again immediately. It fails if the
// object does not exist.
func (o *Object) ClearQuarantine(ctx context.Context) error {
	_, err := o.node.Admin().ClearQuarantine(ctx, o.handle)
	return err
}

// ClearIdempotencyKeys deletes the idempotency keys that the object's clients have chosen. A request that
// is retried with one of those keys runs again. It fails if the object does not exist.
func (o *Object) ClearIdempotencyKeys(ctx context.Context) error {
	_, err := o.node.Admin().ClearIdempotencyKeys(ctx, o.handle)
	return err
}
