package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// The disasters in this file destroy data by design. So that the workloads can still demand every
// acknowledged write, the clients cannot reach the nodes while the data that will be lost is written.

// disasterNodes is the cluster size that the disasters need: every node must have every shard.
const disasterNodes = 3

// rollback replaces the victims' directories with older copies, lets the victims write a second
// history, and then starts the remaining node. That node must set all of its replicas aside.
func rollback(ctx context.Context, c *Cluster, victims []*node) (plan.Undo, error) {
	survivor, err := c.survivor(victims)
	if err != nil {
		return nil, err
	}
	older := func(n *node) string { return n.data() + ".older" }
	setAside := 0
	err = inOrder(
		c.killAll,
		func() error {
			return plan.Parallel(victims, func(n *node) error { return os.CopyFS(older(n), os.DirFS(n.data())) })
		},
		func() error { return c.runWithoutClients(ctx, survivor) },
		func() error {
			return awaitView(ctx, survivor, "report its copies", func(o cluster.Overview) bool {
				setAside = setAsideOn(o, survivor)
				return true
			})
		},
		c.killAll,
		func() error {
			return plan.Parallel(victims, func(n *node) error {
				return errors.Join(os.RemoveAll(n.data()), os.Rename(older(n), n.data()), n.start())
			})
		},
		func() error {
			return awaitView(ctx, victims[0], "serve the older copies", func(o cluster.Overview) bool {
				return !o.State.Degraded() && !o.Control.Degraded()
			})
		},
	)
	if err != nil {
		return c.restartAfterError, err
	}
	return func(ctx context.Context) error {
		return inOrder(
			func() error { return survivor.start() },
			func() error {
				return awaitView(ctx, survivor, "set its diverged replicas aside", func(o cluster.Overview) bool {
					return setAsideOn(o, survivor) == setAside+len(o.Shards)
				})
			},
		)
	}, nil
}

// loseQuorum empties the victims' directories. The remaining node must report the loss. The undo
// recovers the cluster from that node.
func loseQuorum(ctx context.Context, c *Cluster, victims []*node) (plan.Undo, error) {
	survivor, err := c.survivor(victims)
	if err != nil {
		return nil, err
	}
	if err := inOrder(c.killAll, func() error { return c.runWithoutClients(ctx, survivor) }); err != nil {
		return c.restartAfterError, err
	}
	undo := func(ctx context.Context) error {
		return inOrder(
			func() error { return plan.Parallel(victims, (*node).kill) },
			survivor.stop,
			func() error { return survivor.run(ctx, "recover", "cluster", survivor.data(), "--yes") },
			func() error { return plan.Parallel(c.all(), startNode) },
		)
	}
	return undo, inOrder(
		func() error { return plan.Parallel(victims, loseDisk) },
		func() error { return plan.Parallel(victims, startNode) },
		func() error {
			return awaitView(ctx, survivor, "report the loss", func(o cluster.Overview) bool {
				return o.State == cluster.ConditionLost && o.Control == cluster.ConditionLost
			})
		},
	)
}

func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) survivor(victims []*node) (*node, error) {
	rest := slices.DeleteFunc(slices.Clone(c.all()), func(n *node) bool { return slices.Contains(victims, n) })
	if len(rest) != 1 {
		return nil, fmt.Errorf("the fault must hit all nodes but one: use %q", plan.Majority)
	}
	return rest[0], nil
}

func (c *Cluster) killAll() error { return plan.Parallel(c.all(), (*node).kill) }

func (c *Cluster) restartAfterError(context.Context) error {
	return errors.Join(c.killAll(), plan.Parallel(c.all(), startNode))
}

// runWithoutClients starts all nodes on public ports that no client knows. It waits until the
// survivor has applied the first entry of each new owner, and so every write from before.
func (c *Cluster) runWithoutClients(ctx context.Context, survivor *node) error {
	err := plan.Parallel(c.all(), func(n *node) error {
		usual := n.args
		defer func() { n.args = usual }()
		n.args = slices.Concat(usual, []string{"--http", net.JoinHostPort(n.address.String(), "0")})
		return n.start()
	})
	if err != nil {
		return err
	}
	return awaitView(ctx, survivor, "catch up", func(o cluster.Overview) bool {
		return o.State == cluster.ConditionOK && !slices.ContainsFunc(o.Shards, func(s cluster.ShardOverview) bool {
			return slices.ContainsFunc(s.Replicas, func(r cluster.ReplicaOverview) bool { return r.Applied == nil || *r.Applied < s.Ownership })
		})
	})
}

func setAsideOn(o cluster.Overview, n *node) int {
	for _, node := range o.Nodes {
		if string(node.Name) == n.name && node.SetAside != nil {
			return *node.SetAside
		}
	}
	return 0
}

// awaitView waits until the node's view of the cluster meets a condition.
func awaitView(ctx context.Context, n *node, what string, met func(cluster.Overview) bool) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		if o, err := n.admin.Overview(ctx); err == nil && met(o) {
			return nil
		}
		if !n.running() || !retry.Sleep(ctx, logPollInterval) {
			return fmt.Errorf("%s did not %s: %s", n.name, what, n.logTail())
		}
	}
}

// run runs a command of the node's program and waits for it.
func (n *node) run(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, n.command[0], slices.Concat(n.command[1:], args)...)
	cmd.Env = slices.Concat(os.Environ(), n.env, []string{ProxyVariable + "=127.0.0.1:0"})
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v on %s: %w: %s", args, n.name, err, output)
	}
	return nil
}
