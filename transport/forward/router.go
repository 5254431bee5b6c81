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
	// ownerTries is after how many vain tries a call does not trust the guess any
	// more: every second try then goes to one of the shard's nodes.
	ownerTries = 4
)

// Router is the way to all objects of a cluster: it runs events on this node
// where it owns the object, and sends them to the owner otherwise, one hop. It
// sends a call again only if it certainly did not run.
type Router struct {
	Config

	overtaken overtaken // calls whose owner may have been replaced
}

// Host runs events on objects of this node; actor.Host is one. For its methods see
// gateway.Dispatcher.
type Host interface {
	IDs(class string) (record.IDSource, bool)
	// IDsFrom returns what makes and checks the IDs that derive from that name
	// (record.IDSource.IDName), whether or not there is such a class here.
	IDsFrom(idName string) record.IDSource
	Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error
	Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error
	SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error)
}

// Config says where a Router sends what it is given.
type Config struct {
	Local    Host // of this node's own objects
	Resolver link.Resolver
	Client   *Client           // nil: there are none, and all objects are this node's
	Hints    link.Hints        // in refusals, which the router follows; nil: none
	Relay    *relay.Relay      // the way of sockets; nil: they reach objects of this node only
	Ledger   *membudget.Ledger // of the bodies that are kept to be sent again; nil: one of its own
	Events   Events
}

// NewRouter makes a router. Without peers it leaves calls to Local, and what it is
// for are sockets.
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

// route finds the owner and has it run the call.
func (rt *Router) route(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	body := newReplayBody(r, rt.Ledger)
	defer body.close()
	patience := time.NewTimer(link.OwnerWait)
	defer patience.Stop()
	var newest uint64 // ownership in the newest hint that was followed
	way := journey{events: &rt.Events}
	defer way.over()
	err := actor.ErrNotOwner
	var missing error // the owner could not run the class: that says more than what others say after it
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

// awake returns nil if the owner runs, as far as anybody can tell. A call that was
// refused before has the time to ask, and may be on its way to one that stands still.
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
	err := errCutOff // stands if the answer breaks off after its head, with a panic
	defer func() { rt.Events.Forwarded(endOf(err), time.Since(began)) }()
	err = rt.Client.forward(w, r, target, socket, owner.Node, answered)
	return err
}

// better says whom to ask at once after a refusal: another node, if the refusal
// names one that this call did not know of.
func (rt *Router) better(object actor.ID, asked link.Owner, r *refusal, newest *uint64) (link.Owner, bool) {
	if r == nil || rt.Hints == nil || r.hint.Ownership <= *newest {
		return link.Owner{}, false
	}
	*newest = r.hint.Ownership
	owner, ok := rt.Hints.Learn(object, r.hint)
	return owner, ok && owner != asked
}

// pause waits for a better answer of the resolver, or until it is time to ask
// again; false when patience or the client is gone.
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
