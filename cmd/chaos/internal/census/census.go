package census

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
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const (
	answerTimeout = 5 * time.Second        // of one node
	pause         = 250 * time.Millisecond // between two looks at a cluster that is not as it should be
	maxProblems   = 5                      // that a text names
)

// Census asks at the operators' addresses of a cluster. Any number of goroutines may use it.
type Census struct {
	nodes func() []*adminclient.Client
	turn  atomic.Uint64 // who is asked first: it has answered the last time
}

// New returns a census of the nodes that may answer now, as nodes returns them.
func New(nodes func() []*adminclient.Client) *Census { return &Census{nodes: nodes} }

// each asks one node after the other until ask succeeds.
func (c *Census) each(ctx context.Context, ask func(context.Context, *adminclient.Client) error) error {
	nodes := c.nodes()
	err := errors.New("no node runs")
	var failures []error
	for range nodes {
		turn := c.turn.Load()
		asking, cancel := context.WithTimeout(ctx, answerTimeout)
		failure := ask(asking, nodes[turn%uint64(len(nodes))])
		cancel()
		if failure == nil {
			return nil
		}
		c.turn.CompareAndSwap(turn, turn+1) // one step, however many have asked it in vain
		failures = append(failures, failure)
		err = errors.Join(failures...)
		if ctx.Err() != nil {
			break
		}
	}
	return err
}

// Overview returns how the cluster is, as the first node sees it that answers.
func (c *Census) Overview(ctx context.Context) (view cluster.Overview, err error) {
	err = c.each(ctx, func(ctx context.Context, node *adminclient.Client) (err error) {
		view, err = node.Overview(ctx)
		return err
	})
	return view, err
}

// Owners returns the node that owns each shard, "" where nobody does. A nil census knows of no shards.
func (c *Census) Owners(ctx context.Context) ([]string, error) {
	if c == nil {
		return nil, nil
	}
	view, err := c.Overview(ctx)
	owners := make([]string, len(view.Shards))
	for i, s := range view.Shards {
		owners[i] = string(s.Owner)
	}
	return owners, err
}

// OwnerOf returns the node that owns an object, by its class and name. It waits while there is none.
func (c *Census) OwnerOf(ctx context.Context, class, name string) (string, error) {
	if c == nil {
		return "", errors.New("without an operators' address nobody says who owns an object")
	}
	for {
		var place struct{ Owner string }
		err := c.each(ctx, func(ctx context.Context, node *adminclient.Client) error {
			return node.Call(ctx, http.MethodGet, "/objects/"+url.PathEscape(class)+"/"+url.PathEscape(name)+"/location", &place)
		})
		if err != nil || place.Owner != "" {
			return place.Owner, err
		}
		if !loadclient.Pause(ctx, pause) {
			return "", fmt.Errorf("nobody owns %s/%s: %w", class, name, ctx.Err())
		}
	}
}

// Whole waits until at least so many nodes are there, all of them answer, every shard has its owner, and all replicas
// are in place.
func (c *Census) Whole(ctx context.Context, nodes int) error {
	return c.await(ctx, "the cluster is not whole again", func(view cluster.Overview) bool {
		return view.State == cluster.ConditionOK && len(view.Nodes) >= nodes && up(view) == len(view.Nodes) && copied(view)
	})
}

// Decommission has the cluster take a node's data away, and waits until it has left.
func (c *Census) Decommission(ctx context.Context, name string) error {
	var refusal *adminclient.ResponseError
	err := c.each(ctx, func(ctx context.Context, node *adminclient.Client) error {
		var answer struct{} // an error would say more
		err := node.Call(ctx, http.MethodPost, "/nodes/"+url.PathEscape(name)+"/decommission", &answer)
		if errors.As(err, &refusal) {
			return nil // another node would say the same
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case refusal != nil && refusal.Status == http.StatusNotFound:
		return nil // it has left
	case refusal != nil:
		return refusal
	}
	return c.await(ctx, name+" does not get rid of its data", func(view cluster.Overview) bool {
		return !slices.ContainsFunc(view.Nodes, func(n cluster.NodeOverview) bool { return string(n.Name) == name && n.State != "left" })
	})
}

// await looks at the cluster until it is as it should be.
func (c *Census) await(ctx context.Context, complaint string, good func(cluster.Overview) bool) error {
	for {
		view, err := c.Overview(ctx)
		if err == nil && good(view) {
			return nil
		}
		if !loadclient.Pause(ctx, pause) {
			return errors.Join(fmt.Errorf("%s: %s", complaint, problems(view)), err)
		}
	}
}

// up returns how many nodes are there and answer.
func up(o cluster.Overview) (up int) {
	for _, n := range o.Nodes {
		if n.Alive && n.Responded {
			up++
		}
	}
	return up
}

// problems says what is not as it should be.
func problems(o cluster.Overview) string {
	if o.State == "" {
		return "nobody says how it is"
	}
	all := []string{fmt.Sprintf("%d of %d nodes are up", up(o), len(o.Nodes))}
	for _, s := range o.Shards {
		if s.State != cluster.ConditionOK && len(all) < maxProblems {
			all = append(all, fmt.Sprintf("shard %d is %s", s.Shard, s.State))
		}
	}
	return strings.Join(all, ", ")
}
