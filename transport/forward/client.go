package forward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// A frozen process keeps its connections, and its kernel keeps accepting data. Any request sent to
// it has an unknown outcome. A peer that may be frozen is therefore probed before it gets a
// request.
const (
	// probeWait is how long a peer may stay silent before it is probed. A peer that does not answer
	// the probe within another probeWait counts as unresponsive.
	probeWait = 100 * time.Millisecond
	// ownerProbeWait is how long requests wait for the probe of their presumed owner before they try
	// other nodes. The owner is more often busy than frozen, and no failover is this fast.
	ownerProbeWait = 350 * time.Millisecond
	// probeTimeout is the time after which a probe is repeated on a new link.
	probeTimeout = time.Second
	// dialTimeout limits the time to establish a link.
	dialTimeout = 3 * time.Second
)

var errUnresponsive = errors.New("transport: liveness probe timed out")

// Client forwards requests to peers. It keeps one link to each peer that it has recently used.
type Client struct {
	// Immutable.
	dial   func(ctx context.Context, node string) (net.Conn, error)
	budget *membudget.Budget
	ctx    context.Context // canceled by Close
	stop   context.CancelFunc
	tasks  sync.WaitGroup // links, probes and request bodies

	mu     sync.Mutex                // guards the following fields
	links  map[string]*outboundLink  // by node: the link for new requests
	probes map[string]*livenessProbe // by node: the probe that is running
}

// livenessProbe runs until the peer responds or turns out to be unreachable. It dials if necessary.
type livenessProbe struct {
	started time.Time
	done    chan struct{}

	// Valid after done is closed.
	link *outboundLink
	err  error
}

// NewClient returns a client that dials nodes by name. It charges buffered responses to budget,
// which may be nil.
func NewClient(dial func(ctx context.Context, node string) (net.Conn, error), budget *membudget.Budget) *Client {
	connlimit.DefaultBudget(&budget)
	ctx, stop := context.WithCancel(context.Background())
	return &Client{
		dial: dial, budget: budget, ctx: ctx, stop: stop,
		links: make(map[string]*outboundLink), probes: make(map[string]*livenessProbe),
	}
}

// Close closes all links. No request may be in flight.
func (c *Client) Close() {
	c.mu.Lock()
	c.stop() // holding the lock ensures that no probe starts after this
	c.mu.Unlock()
	c.tasks.Wait()
}

// connect returns a link to a responsive node. It probes the node if force is set, there is no link
// yet, or the node has been silent for probeWait. If changed is nil, it waits until the probe is
// probeWait old. Otherwise the node is the presumed owner, and it waits until changed is closed or the
// probe is ownerProbeWait old.
func (c *Client) connect(ctx context.Context, node string, force bool, changed <-chan struct{}) (*outboundLink, error) {
	l, probe := c.linkOrProbe(node, force)
	if probe == nil {
		return l, nil
	}
	wait := probeWait
	if changed != nil {
		wait = ownerProbeWait
	}
	select {
	case <-probe.done:
		return probe.link, probe.err
	case <-changed:
		return nil, errOwnerChanged
	case <-time.After(wait - time.Since(probe.started)):
		return nil, errUnresponsive
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// unresponsive is the non-blocking form of connect. It starts a probe if needed, and reports whether
// that probe has been running for probeWait.
func (c *Client) unresponsive(node string, force bool) bool {
	_, probe := c.linkOrProbe(node, force)
	return probe != nil && time.Since(probe.started) >= probeWait
}

// linkOrProbe returns the node's link if it can be used at once, and otherwise a probe.
func (c *Client) linkOrProbe(node string, force bool) (*outboundLink, *livenessProbe) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.links[node]
	if l != nil && !force && !l.overdue() && !l.conn.Broken() {
		return l, nil
	}
	if probe := c.probes[node]; probe != nil {
		return nil, probe
	}
	probe := &livenessProbe{started: time.Now(), done: make(chan struct{})}
	if c.ctx.Err() != nil {
		probe.err = problem.ErrClosed
		close(probe.done)
		return nil, probe
	}
	c.probes[node] = probe
	c.tasks.Go(func() {
		defer close(probe.done)
		probe.link, probe.err = c.probe(node, l)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.probes, node)
		if probe.err == nil && probe.link.usable() {
			c.links[node] = probe.link
		}
	})
	return nil, probe
}

// probe pings the node on l, which may be nil. If that fails, it tries a new link, because the old
// connection may be dead although the node is not.
func (c *Client) probe(node string, l *outboundLink) (*outboundLink, error) {
	if l != nil {
		if l.ping(time.After(probeTimeout)) == nil {
			return l, nil
		}
		l.retire()
	}
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	conn, err := c.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	l = startOutboundLink(c, node, conn)
	if err := l.ping(time.After(dialTimeout)); err != nil {
		l.retire()
		return nil, err
	}
	return l, nil
}

// forget stops offering l for new requests.
func (c *Client) forget(l *outboundLink) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.links[l.node] == l {
		delete(c.links, l.node)
	}
}

// publicURL returns the URL of a node's public listener, or "" if there is no link to the node.
func (c *Client) publicURL(node string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.links[node]; l != nil {
		return *l.publicURL.Load()
	}
	return ""
}

// rejectedError means that a request certainly did not run and can be retried.
type rejectedError struct {
	cause error
	hint  link.OwnerHint // the owner according to the peer; may be zero
}

func (r *rejectedError) Error() string { return r.cause.Error() }

func (r *rejectedError) Unwrap() error { return r.cause }

func unreachableError(ctx context.Context, node string, err error) error {
	return unlessCanceled(ctx, &rejectedError{cause: fmt.Errorf("%w: node %s is unreachable: %w", actor.ErrNotOwner, node, err)})
}

// unlessCanceled returns err, or actor.ErrCallerLeft if the client has disconnected.
func unlessCanceled(ctx context.Context, err error) error {
	if ctx.Err() != nil && !errors.Is(context.Cause(ctx), errOwnerChanged) {
		return actor.ErrCallerLeft
	}
	return err
}
