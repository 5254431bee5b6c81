package monitor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	requestTimeout = 5 * time.Second // per node
	pollInterval   = 250 * time.Millisecond
	maxProblems    = 5 // maximum number of problems that an error lists
)

// Monitor queries a cluster through its admin listeners. It is safe for concurrent use.
type Monitor struct {
	nodes     func() []*adminclient.Client
	preferred atomic.Uint64 // index of the node that last responded
}

// New returns a monitor. Before each query, it calls nodes to get clients for the running nodes.
func New(nodes func() []*adminclient.Client) *Monitor { return &Monitor{nodes: nodes} }

// tryEach calls query with one node after another until a call succeeds.
func (m *Monitor) tryEach(ctx context.Context, query func(context.Context, *adminclient.Client) error) error {
	nodes := m.nodes()
	err := errors.New("no node is running")
	var failures []error
	for range nodes {
		turn := m.preferred.Load()
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		failure := query(attempt, nodes[turn%uint64(len(nodes))])
		cancel()
		if failure == nil {
			return nil
		}
		m.preferred.CompareAndSwap(turn, turn+1) // move to the next node, unless a concurrent caller already has
		failures = append(failures, failure)
		err = errors.Join(failures...)
		if ctx.Err() != nil {
			break
		}
	}
	return err
}

// Overview returns the cluster status from the first node that responds.
func (m *Monitor) Overview(ctx context.Context) (view cluster.Overview, err error) {
	err = m.tryEach(ctx, func(ctx context.Context, node *adminclient.Client) (err error) {
		view, err = node.Overview(ctx)
		return err
	})
	return view, err
}

// Owners returns the owner of each shard, or "" for a shard without one. A nil Monitor returns nil.
func (m *Monitor) Owners(ctx context.Context) ([]string, error) {
	if m == nil {
		return nil, nil
	}
	view, err := m.Overview(ctx)
	owners := make([]string, len(view.Shards))
	for i, s := range view.Shards {
		owners[i] = string(s.Owner)
	}
	return owners, err
}

// OwnerOf returns the node that owns the named object. It waits until the object has an owner.
func (m *Monitor) OwnerOf(ctx context.Context, class, name string) (string, error) {
	if m == nil {
		return "", errors.New("finding the owner of an object needs an admin address")
	}
	for {
		var place struct{ Owner string }
		err := m.tryEach(ctx, func(ctx context.Context, node *adminclient.Client) error {
			return node.Call(ctx, http.MethodGet, "/object/location?missing=ok&class="+url.QueryEscape(class)+"&name="+url.QueryEscape(name), &place)
		})
		if err != nil || place.Owner != "" {
			return place.Owner, err
		}
		if !retry.Sleep(ctx, pollInterval) {
			return "", fmt.Errorf("%s/%s has no owner: %w", class, name, ctx.Err())
		}
	}
}

// WaitHealthy waits until the cluster has at least the given number of nodes, all of them respond,
// and every shard has an owner and all its replicas. It does not wait for splits.
func (m *Monitor) WaitHealthy(ctx context.Context, nodes int) error {
	return m.await(ctx, "the cluster is not healthy", func(view cluster.Overview) bool {
		unsettled := func(s cluster.ShardOverview) bool {
			other := func(r cluster.ReplicaOverview) bool { return r.Role != cluster.RoleVoter }
			splitting := len(view.Shards) < view.WantedShards && s.State == cluster.ConditionMoving &&
				len(s.Replicas) == len(s.Wanted) && !slices.ContainsFunc(s.Replicas, other)
			return s.State != cluster.ConditionOK && !splitting
		}
		return !slices.ContainsFunc(view.Shards, unsettled) && len(view.Nodes) >= nodes && up(view) == len(view.Nodes) && fullyReplicated(view)
	})
}

// DoubleShards raises the number of shards that the cluster wants to twice as many, but not above limit. It
// does not wait for the splits.
func (m *Monitor) DoubleShards(ctx context.Context, limit int) error {
	view, err := m.Overview(ctx)
	if err != nil {
		return err
	}
	path := fmt.Sprint("/shards/double?to=", min(placement.Doubled(view.WantedShards), limit))
	for {
		err := m.tryEach(ctx, func(ctx context.Context, node *adminclient.Client) error {
			return node.Call(ctx, http.MethodPost, path, &struct{}{})
		})
		if err == nil || !retry.Sleep(ctx, pollInterval) { // a shard that is being split has no owner for a moment
			return err
		}
	}
}

// WaitSplit waits until no shard remains to be split or moved, and returns their number.
func (m *Monitor) WaitSplit(ctx context.Context) (shards int, _ error) {
	err := m.await(ctx, "shards are still being split", func(view cluster.Overview) bool {
		shards = len(view.Shards)
		return shards == view.WantedShards && view.State == cluster.ConditionOK
	})
	return shards, err
}

// Verify compares the replicas of a shard. It repeats a comparison that is incomplete.
func (m *Monitor) Verify(ctx context.Context, shard int) (v cluster.Verification, err error) {
	const attempts = 3
	for range attempts {
		err = m.tryEach(ctx, func(_ context.Context, node *adminclient.Client) error { // a large shard takes long
			return node.Call(ctx, http.MethodPost, fmt.Sprintf("/shards/%d/verify", shard), &v)
		})
		if err == nil && v.Outcome != cluster.VerifyIncomplete {
			return v, nil
		}
	}
	return v, errors.Join(fmt.Errorf("the replicas of shard %d could not be compared", shard), err)
}

// Decommission decommissions a node and waits until it has left.
func (m *Monitor) Decommission(ctx context.Context, name string) error {
	var rejection *adminclient.ResponseError
	err := m.tryEach(ctx, func(ctx context.Context, node *adminclient.Client) error {
		var response struct{}
		err := node.Call(ctx, http.MethodPost, "/nodes/"+url.PathEscape(name)+"/decommission", &response)
		if errors.As(err, &rejection) {
			return nil // other nodes would return the same error
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case rejection != nil && rejection.Status == http.StatusNotFound:
		return nil // the node has already left
	case rejection != nil:
		return rejection
	}
	return m.await(ctx, name+" did not finish decommissioning", func(view cluster.Overview) bool {
		return !slices.ContainsFunc(view.Nodes, func(n cluster.NodeOverview) bool { return string(n.Name) == name && n.State != "left" })
	})
}

func (m *Monitor) await(ctx context.Context, complaint string, good func(cluster.Overview) bool) error {
	for {
		view, err := m.Overview(ctx)
		if err == nil && good(view) {
			return nil
		}
		if !retry.Sleep(ctx, pollInterval) {
			return errors.Join(fmt.Errorf("%s: %s", complaint, problems(view)), err)
		}
	}
}

func up(o cluster.Overview) (up int) {
	for _, n := range o.Nodes {
		if n.Alive && n.Responded {
			up++
		}
	}
	return up
}

func problems(o cluster.Overview) string {
	if o.State == "" {
		return "no status is available"
	}
	all := []string{fmt.Sprintf("%d of %d nodes are up", up(o), len(o.Nodes))}
	for _, s := range o.Shards {
		if s.State != cluster.ConditionOK && len(all) < maxProblems {
			all = append(all, fmt.Sprintf("shard %d is %s", s.Shard, s.State))
		}
	}
	return strings.Join(all, ", ")
}

// fullyReplicated reports whether every shard is assigned its full number of replicas. A new
// cluster reports that it is healthy while each shard still has only one replica. A fault that
// destroyed a disk at that point would lose data.
func fullyReplicated(view cluster.Overview) bool {
	const replicas = 3
	return !slices.ContainsFunc(view.Shards, func(s cluster.ShardOverview) bool { return len(s.Wanted) < min(replicas, len(view.Nodes)) })
}
