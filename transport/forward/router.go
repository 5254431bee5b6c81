package forward

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

const (
	// After ownerTries failed attempts, every second attempt goes to one of the shard's replicas
	// instead of the presumed owner.
	ownerTries = 4
)

// Router delivers requests and messages to objects anywhere in the cluster. It retries a request
// only if that request certainly did not run.
type Router struct {
	Config

	overtaken overtaken
}

// Host runs this node's objects. See gateway.Dispatcher for the methods.
type Host interface {
	IDs(class string) (record.IDSource, bool)
	// IDsFrom returns the ID source for an ID name, even if this node has no such class.
	IDsFrom(idName string) record.IDSource
	Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error
	Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error
	SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error)
}

// Config configures a Router.
type Config struct {
	Local    Host
	Resolver link.Resolver
	Client   *Client           // nil on a single node
	Hints    link.Hints        // optional
	Relay    *relay.Relay      // if nil, WebSockets reach only local objects
	Ledger   *membudget.Ledger // counts buffered bodies; if nil, the router creates its own
	Events   Events
}

// NewRouter returns a router.
func NewRouter(cfg Config) *Router {
	cfg.Events = cfg.Events.orNothing()
	if cfg.Ledger == nil {
		cfg.Ledger = membudget.New(membudget.DefaultLimit)
	}
	return &Router{Config: cfg, overtaken: overtaken{resolver: cfg.Resolver, hints: cfg.Hints, peers: cfg.Client}}
}

// IDs implements gateway.Dispatcher.
func (rt *Router) IDs(class string) (record.IDSource, bool) { return rt.Local.IDs(class) }

// Dispatch implements gateway.Dispatcher.
func (rt *Router) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	switch none := socket == (actor.SocketID{}); {
	case none && rt.Client == nil:
		return rt.Local.Dispatch(w, r, target, socket)
	case none || rt.Relay == nil:
		return rt.route(w, r, target, socket)
	}
	return rt.Relay.Open(w, r, target, socket, func(w http.ResponseWriter) error { return rt.route(w, r, target, socket) })
}

// route sends the request to the owner, and retries rejections for up to link.OwnerWait.
func (rt *Router) route(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	body := newReplayBody(r, rt.Ledger)
	defer body.close()
	patience := time.NewTimer(link.OwnerWait)
	defer patience.Stop()
	var newest uint64 // epoch of the newest hint followed
	way := journey{events: &rt.Events}
	defer way.over()
	err := actor.ErrNotOwner
	var missing error // more informative than any later rejection
	for try := 0; ; try++ {
		owner, ok, changed := rt.Resolver.Owner(target.ID)
		if holders := rt.Resolver.Holders(target.ID); try >= ownerTries && try%2 == 0 && len(holders) > 0 {
			owner, ok = link.Owner{Node: holders[try/2%len(holders)]}, true
		}
		for follow := ok; follow; {
			again, whole := body.attach(r)
			if !whole {
				return err
			}
			way.send()
			if err = rt.awake(r.Context(), owner, way.sends > 1); err == nil {
				err = rt.send(w, again, target, socket, owner)
			}
			refusal, refused := errors.AsType[*refusal](err)
			if !refused && !errors.Is(err, actor.ErrNotOwner) || !body.whole() {
				return err
			}
			if errors.Is(err, actor.ErrClassMissing) {
				missing = err
			}
			owner, follow = rt.better(target.ID, owner, refusal, &newest)
		}
		way.wait()
		if !rt.pause(r.Context(), patience, changed) {
			if missing != nil {
				return missing
			}
			return err
		}
	}
}

// checkAlive returns an error if the owner appears frozen. A retry always probes, because it
// suggests that a failover is in progress.
func (rt *Router) awake(ctx context.Context, owner link.Owner, refused bool) error {
	if owner.Local {
		return nil
	}
	if err := rt.Client.awake(ctx, owner.Node, refused); err != nil {
		return notReached(ctx, owner.Node, err)
	}
	return nil
}

func (rt *Router) send(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID, owner link.Owner) error {
	var answered func()
	if !owner.Local {
		ctx, begun, done := rt.overtaken.watch(r.Context(), target.ID, owner.Node)
		defer done()
		answered = begun
		r = r.WithContext(ctx)
	}
	if socket != (actor.SocketID{}) && rt.Relay != nil {
		session, err := actor.HasSession(r)
		if err == nil {
			err = rt.Relay.Prepare(r.Context(), target.ID, socket, session, owner)
		}
		if err != nil {
			return err
		}
	}
	if owner.Local {
		return rt.Local.Dispatch(w, r, target, socket)
	}
	began := time.Now()
	err := errCutOff // reported if forward panics
	defer func() { rt.Events.Forwarded(endOf(err), time.Since(began)) }()
	err = rt.Client.forward(w, r, target, socket, owner.Node, answered)
	return err
}

// followHint returns the node to try immediately, if the rejection names a newer owner.
func (rt *Router) better(object actor.ID, asked link.Owner, r *refusal, newest *uint64) (link.Owner, bool) {
	if r == nil || rt.Hints == nil || r.hint.Ownership <= *newest {
		return link.Owner{}, false
	}
	*newest = r.hint.Ownership
	owner, ok := rt.Hints.Learn(object, r.hint)
	return owner, ok && owner != asked
}

// pause waits for an owner change or the retry interval. It reports false on timeout or
// cancellation.
func (rt *Router) pause(ctx context.Context, patience *time.Timer, changed <-chan struct{}) bool {
	again := time.NewTimer(link.OwnerPause)
	defer again.Stop()
	select {
	case <-changed:
	case <-again.C:
	case <-patience.C:
		return false
	case <-ctx.Done():
		return false
	}
	return true
}
