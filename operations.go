package holdfast

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// operations are what an operator can see and do at a node, and with the program that runs it.
func operations(n *Node, program map[string]admin.Operation) map[string]admin.Operation {
	operations := map[string]admin.Operation{
		"GET /cluster":                    func(r *http.Request) (any, error) { return n.Overview(r.Context()), nil },
		"POST /nodes/{name}/decommission": func(r *http.Request) (any, error) { return decommission(n, r) },
		"POST /nodes/{name}/recommission": func(r *http.Request) (any, error) { return n.Recommission(r.Context(), r.PathValue("name")) },
		"POST /drain": func(r *http.Request) (any, error) {
			// Once begun it goes on, whether or not somebody waits for it.
			return DrainStatus{Draining: true}, n.Drain(context.WithoutCancel(r.Context()))
		},
		"GET /quarantine":              func(*http.Request) (any, error) { return n.Quarantine() },
		"GET /classes":                 func(r *http.Request) (any, error) { return n.Classes(r.Context()) },
		"POST /classes/{class}/delete": func(r *http.Request) (any, error) { return n.classes.Delete(r) },

		"GET /objects/{class}/{name}/location": func(r *http.Request) (any, error) {
			return n.Object(r.PathValue("class"), r.PathValue("name")).Location(r.Context())
		},
		"POST /objects/{class}/{name}/clear-quarantine": func(r *http.Request) (any, error) {
			return n.Object(r.PathValue("class"), r.PathValue("name")).ClearQuarantine(r.Context())
		},
		"POST /ids/{class}/{id}/clear-quarantine": func(r *http.Request) (any, error) {
			return n.ObjectByID(r.PathValue("class"), r.PathValue("id")).ClearQuarantine(r.Context())
		},
		"POST /objects/{class}/{name}/clear-idempotency-keys": func(r *http.Request) (any, error) {
			return n.Object(r.PathValue("class"), r.PathValue("name")).ClearIdempotencyKeys(r.Context())
		},
		"POST /ids/{class}/{id}/clear-idempotency-keys": func(r *http.Request) (any, error) {
			return n.ObjectByID(r.PathValue("class"), r.PathValue("id")).ClearIdempotencyKeys(r.Context())
		},

		"POST /sql/check": func(*http.Request) (any, error) { return n.sql.Check(), nil },
		"POST /objects/{class}/{name}/sql/{operation}": func(r *http.Request) (any, error) {
			return inspectDatabase(n.Object(r.PathValue("class"), r.PathValue("name")), r)
		},
		"POST /ids/{class}/{id}/sql/{operation}": func(r *http.Request) (any, error) {
			return inspectDatabase(n.ObjectByID(r.PathValue("class"), r.PathValue("id")), r)
		},
	}
	maps.Copy(operations, program)
	for pattern, operation := range operations {
		operations[pattern] = onceOpened(n, operation)
	}
	operations["GET /node"] = func(r *http.Request) (any, error) { return n.Status(r.Context()), nil }
	return operations
}

// onceOpened refuses an operation while there is nothing yet that it could be done to.
func onceOpened(n *Node, operation admin.Operation) admin.Operation {
	return func(r *http.Request) (any, error) {
		if !n.health.opened.Load() {
			return nil, &admin.Error{
				Status: http.StatusServiceUnavailable, Code: "starting",
				Message: "The node is starting, or waits for its peers: its log says which. Try again, or ask another node.",
			}
		}
		return operation(r)
	}
}

func inspectDatabase(o *Object, r *http.Request) (any, error) {
	if o.err != nil {
		return nil, o.operatorError()
	}
	return o.node.sql.Object(o.target, r.PathValue("operation")), nil
}

func decommission(n *Node, r *http.Request) (any, error) {
	force := false
	if text := r.URL.Query().Get("force"); text != "" {
		var err error
		if force, err = strconv.ParseBool(text); err != nil {
			return nil, &admin.Error{Status: http.StatusBadRequest, Code: "bad_force", Message: "force is true or false."}
		}
	}
	return n.Decommission(r.Context(), r.PathValue("name"), force)
}

// Overview returns the cluster as this node sees it. It asks the others, for a second at most.
func (n *Node) Overview(ctx context.Context) cluster.Overview { return n.cluster.Overview(ctx) }

// DecommissionStatus is how far a node is with leaving the cluster. Its JSON form is stable.
type DecommissionStatus struct {
	Node placement.NodeID `json:"node"`
	// State is as in an overview; "left" also when the cluster does not know it any more.
	State    string `json:"state"`
	Replicas int    `json:"replicas"` // that it still has or is to get
}

// Decommission has all replicas of a node moved away, which then leaves the cluster for
// good. It is refused where fewer than three nodes would be left, unless it is forced, and
// does not wait for the end. The error is a [*admin.Error].
func (n *Node) Decommission(ctx context.Context, node string, force bool) (DecommissionStatus, error) {
	return changeNode(n.cluster, placement.NodeID(node), func(name placement.NodeID) error { return n.cluster.Decommission(ctx, name, force) })
}

// Recommission takes a decommission back that is not over yet. The error is a
// [*admin.Error].
func (n *Node) Recommission(ctx context.Context, node string) (DecommissionStatus, error) {
	return changeNode(n.cluster, placement.NodeID(node), func(name placement.NodeID) error { return n.cluster.Recommission(ctx, name) })
}

// changeNode does something with a node and returns how that node is then.
func changeNode(c *cluster.Node, name placement.NodeID, change func(placement.NodeID) error) (DecommissionStatus, error) {
	nodes := c.Status().Nodes
	if !slices.ContainsFunc(nodes, func(s cluster.NodeStatus) bool { return s.Node == name }) {
		return DecommissionStatus{}, &admin.Error{
			Status: http.StatusNotFound, Code: "unknown_node",
			Message: fmt.Sprintf("The cluster has no node %q. 'holdfast members' lists those that it has.", name),
		}
	}
	err := change(name)
	if refused, ok := errors.AsType[*cluster.DecommissionError](err); ok {
		return DecommissionStatus{}, &admin.Error{
			Status: http.StatusConflict, Code: "refused",
			Message: "Refused: " + refused.Reason + ".", Err: err,
		}
	}
	if err != nil {
		return DecommissionStatus{}, &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "no_control_leader",
			Message: "Nobody who could do it answered in time: a majority of the nodes that vote in the control group has to be " +
				"up. It may have been done; doing it twice does no harm.", Err: err,
		}
	}
	return departure(c, name), nil
}

// departure returns what this node's table says of a node. It may be a little behind.
func departure(c *cluster.Node, name placement.NodeID) DecommissionStatus {
	for _, s := range c.Status().Nodes {
		if s.Node == name {
			return DecommissionStatus{Node: name, State: cmp.Or(s.State, "in"), Replicas: s.Replicas}
		}
	}
	return DecommissionStatus{Node: name, State: "left"}
}

// DrainStatus is what operators are told of a drain that succeeded. Its JSON form is stable.
type DrainStatus struct {
	Draining bool `json:"draining"`
	Owned    int  `json:"owned"` // shards that the node still owns
}

// Drain hands the node's shards over while it still serves clients, whose calls follow
// the shards. From then on it is not ready and gets no shard back until it is started
// again. It takes 10 s at most; the error, a [*admin.Error], says that
// shards are left. Close does it by itself.
func (n *Node) Drain(ctx context.Context) error {
	err := n.handOver(ctx)
	owned := owned(n.cluster)
	if owned == 0 && err == nil {
		return nil
	}
	return &admin.Error{
		Status: http.StatusServiceUnavailable, Code: "not_drained",
		Message: fmt.Sprintf("The node counts as not ready and gets no more shards, but still owns %d: no other node took "+
			"them. Try again. If there is no other node that could, stop it: its shards wait until it is back.", owned), Err: err,
	}
}

func owned(c *cluster.Node) int {
	owned := 0
	for _, shard := range c.Status().Shards {
		if shard.Ownership != 0 {
			owned++
		}
	}
	return owned
}
