package peers

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

const (
	// classesTimeout limits a request for a peer's class list.
	classesWait = time.Second
	// classesBackoff is how long a failure of that request is cached.
	classesRest = time.Second

	classesPath = "/classes"
	countPath   = "/classes/count"
	deletePath  = "/classes/delete"
)

// Member identifies one run of a node.
type Member struct {
	Node      string
	Directory string // data directory ID
	Start     uint64 // start number within that directory
}

// ClassHost provides this node's classes and the stored objects of the shards that it owns.
type ClassHost interface {
	IDsFrom(idName string) record.IDSource
	List() []record.ClassInfo
	CountObjects(ctx context.Context) (objects map[string]int, shards int, err error)
	DeleteObjects(ctx context.Context, idName string) (deleted int, err error)
}

// Cluster provides the membership information that Classes needs.
type Cluster struct {
	Node   string // this node
	Shards int
	Others func() []Member // running peers
	Absent func() []string // members that are down
}

// Classes tracks the classes of all nodes. They differ during a rolling upgrade, so a class that is
// missing locally may still exist. A peer's list is fetched on demand and cached until it restarts.
type Classes struct {
	host  ClassHost
	fleet Cluster
	link  *Link // nil on a single node

	mu    sync.Mutex // guards the following field
	known map[string]*nodeClasses
}

// nodeClasses caches one peer's class list.
type nodeClasses struct {
	mu      sync.Mutex // guards the following fields; held during the RPC
	said    Member     // the run that classes belongs to
	classes []record.ClassInfo
	failure error // cached for classesBackoff
	failed  time.Time
}

// NewClasses returns a Classes and registers its handlers. Call it before RPC.Serve. rpc is nil on
// a single node.
func NewClasses(peerLink *Link, host ClassHost, fleet Cluster) *Classes {
	c := &Classes{host: host, fleet: fleet, link: peerLink, known: make(map[string]*nodeClasses)}
	if peerLink == nil {
		return c
	}
	c.link.mux.Handle(classesPath, answerPeer(func(*http.Request) (any, error) { return host.List(), nil }))
	c.link.mux.Handle(countPath, answerPeer(func(r *http.Request) (any, error) { return c.count(r.Context()) }))
	c.link.mux.Handle(deletePath, answerPeer(func(r *http.Request) (any, error) {
		return c.deleteHere(r.Context(), r.Header.Get(link.HeaderClass))
	}))
	return c
}

func (c *Classes) others() []Member {
	if c.link == nil {
		return nil
	}
	return c.fleet.Others()
}

// Find returns the ID source of a class that a peer has. It returns ErrUnknownClass only if no
// running node has the class, and ErrClassMissing if a peer did not respond.
func (c *Classes) Find(ctx context.Context, class string) (record.IDSource, error) {
	var silent error
	for _, r := range ofEach(c.others(), func(m Member) ([]record.ClassInfo, error) { return c.of(ctx, m) }) {
		for _, info := range r.answer {
			if info.Name == class {
				return c.host.IDsFrom(info.IDName), nil
			}
		}
		silent = cmp.Or(silent, r.err)
	}
	if silent != nil {
		return record.IDSource{}, fmt.Errorf("%w: class %q is not on this node, and a peer did not respond: %s",
			actor.ErrClassMissing, class, silent.Error())
	}
	return record.IDSource{}, actor.ErrUnknownClass
}

type reply[T any] struct {
	node   string
	answer T
	err    error
}

// fanOut calls all nodes concurrently and waits for the results.
func ofEach[T any](nodes []Member, ask func(m Member) (T, error)) []reply[T] {
	replies := make([]reply[T], len(nodes))
	var asked sync.WaitGroup
	for i, m := range nodes {
		asked.Go(func() {
			answer, err := ask(m)
			replies[i] = reply[T]{m.Node, answer, err}
		})
	}
	asked.Wait()
	return replies
}

// classesOf returns a peer's classes, from the cache if possible.
func (c *Classes) of(ctx context.Context, m Member) ([]record.ClassInfo, error) {
	c.mu.Lock()
	n := c.known[m.Node]
	if n == nil {
		n = new(nodeClasses)
		c.known[m.Node] = n
	}
	c.mu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.said == m {
		return n.classes, nil
	}
	if n.failure != nil && time.Since(n.failed) < classesRest {
		return nil, n.failure
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), classesWait) // other callers share the result
	defer cancel()
	var classes []record.ClassInfo
	if n.failure = c.link.ask(ctx, m.Node, http.MethodGet, classesPath, nil, &classes); n.failure != nil {
		n.failed = time.Now()
		return nil, n.failure
	}
	n.said, n.classes = m, classes
	return classes, nil
}
