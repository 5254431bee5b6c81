package objectclient

import (
	"context"
	"fmt"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/forward"
)

// Client creates object handles and tracks their requests in flight.
type Client struct {
	host   *host.Host
	router *forward.Router
	ctx    context.Context // canceled when Close aborts the remaining requests
	cancel context.CancelFunc

	mu      sync.Mutex // guards stopped, and orders running.Go before running.Wait
	stopped bool
	running sync.WaitGroup
}

// New returns a client that resolves IDs with host and sends requests through router.
func New(host *host.Host, router *forward.Router) *Client {
	ctx, cancel := context.WithCancel(context.Background())
	return &Client{host: host, router: router, ctx: ctx, cancel: cancel}
}

// Context derives a request context from caller that is also canceled when Close aborts requests.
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
	c.running.Go(call)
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
