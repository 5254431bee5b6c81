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
	// classesTimeout limits the duration of a request for a peer's class list.
	classesTimeout = time.Second
	// classesBackoff is how long a failure to fetch a peer's class list is cached.
	classesBackoff = time.Second

	classesPath = "/classes"
	countPath   = "/classes/count"
	deletePath  = "/classes/delete"
)

// NodeIncarnation identifies one run of a node.
type NodeIncarnation struct {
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

// MembershipView provides the membership information that a ClassDirectory needs.
type MembershipView struct {
	Node   string                   // this node
	Shards func() int               // grows with splits
	Others func() []NodeIncarnation // running peers
	Absent func() []string          // members that are down
}

// ClassDirectory tracks the classes of all nodes, which may differ during a rolling upgrade. It
// fetches a peer's class list on demand and caches the list until the peer restarts.
type ClassDirectory struct {
	host    ClassHost
	cluster MembershipView
	rpc     *AdminRPC // nil on a single node

	mu    sync.Mutex // guards the following field
	known map[string]*peerClassCache
}

type peerClassCache struct {
	mu      sync.Mutex      // guards the following fields; held during the RPC
	member  NodeIncarnation // the incarnation that reported the classes
	classes []record.ClassInfo
	failure error // cached for classesBackoff
	failed  time.Time
}

// NewClassDirectory returns a ClassDirectory and registers its handlers. Call it before rpc.Serve. rpc is
// nil on a single node.
func NewClassDirectory(rpc *AdminRPC, host ClassHost, cluster MembershipView) *ClassDirectory {
	c := &ClassDirectory{host: host, cluster: cluster, rpc: rpc, known: make(map[string]*peerClassCache)}
	if rpc == nil {
		return c
	}
	c.rpc.Handle(classesPath, jsonHandler(func(*http.Request) (any, error) { return host.List(), nil }))
	c.rpc.Handle(countPath, jsonHandler(func(r *http.Request) (any, error) { return c.count(r.Context()) }))
	c.rpc.Handle(deletePath, jsonHandler(func(r *http.Request) (any, error) {
		return c.deleteLocal(r.Context(), r.Header.Get(link.HeaderClass))
	}))
	return c
}

func (c *ClassDirectory) others() []NodeIncarnation {
	if c.rpc == nil {
		return nil
	}
	return c.cluster.Others()
}

// Find returns the ID source of a class that a peer has. It returns ErrUnknownClass only if no
// running node has the class, and ErrClassMissing if a peer did not respond.
func (c *ClassDirectory) Find(ctx context.Context, class string) (record.IDSource, error) {
	var unreachable error
	for _, r := range fanOut(c.others(), func(m NodeIncarnation) ([]record.ClassInfo, error) { return c.classesOf(ctx, m) }) {
		for _, info := range r.value {
			if info.Name == class {
				return c.host.IDsFrom(info.IDName), nil
			}
		}
		unreachable = cmp.Or(unreachable, r.err)
	}
	if unreachable != nil {
		return record.IDSource{}, fmt.Errorf("%w: class %q is not on this node, and a peer did not respond: %s",
			actor.ErrClassMissing, class, unreachable.Error())
	}
	return record.IDSource{}, actor.ErrUnknownClass
}

type nodeResult[T any] struct {
	node  string
	value T
	err   error
}

// fanOut calls all nodes concurrently and waits for the results.
func fanOut[T any](nodes []NodeIncarnation, ask func(m NodeIncarnation) (T, error)) []nodeResult[T] {
	replies := make([]nodeResult[T], len(nodes))
	var asked sync.WaitGroup
	for i, m := range nodes {
		asked.Go(func() {
			response, err := ask(m)
			replies[i] = nodeResult[T]{m.Node, response, err}
		})
	}
	asked.Wait()
	return replies
}

// classesOf returns a peer's classes, from the cache if possible.
func (c *ClassDirectory) classesOf(ctx context.Context, m NodeIncarnation) ([]record.ClassInfo, error) {
	c.mu.Lock()
	n := c.known[m.Node]
	if n == nil {
		n = new(peerClassCache)
		c.known[m.Node] = n
	}
	c.mu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.member == m {
		return n.classes, nil
	}
	if n.failure != nil && time.Since(n.failed) < classesBackoff {
		return nil, n.failure
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), classesTimeout) // ignore cancellation: other callers share the result
	defer cancel()
	var classes []record.ClassInfo
	if n.failure = c.rpc.call(ctx, m.Node, http.MethodGet, classesPath, nil, &classes); n.failure != nil {
		n.failed = time.Now()
		return nil, n.failure
	}
	n.member, n.classes = m, classes
	return classes, nil
}
