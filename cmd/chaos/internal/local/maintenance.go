package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

// settleTimeout limits each step of a maintenance operation. With --data-mb, a step may copy all the data twice.
const settleTimeout = 5 * time.Minute

func noUndo(context.Context) error { return nil }

func restartAll(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	return noUndo, c.roll(ctx, func(*node) {})
}

// upgrade performs a rolling upgrade to the binary in Config.Upgrade. Nodes added later also run
// that binary.
func upgrade(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	c.cfg.Command, c.cfg.Upgrade = c.cfg.Upgrade, c.cfg.Command
	return noUndo, c.roll(ctx, func(n *node) { n.command = c.cfg.Command })
}

// roll restarts one node at a time and calls change while the node is stopped. After each restart it
// waits until the cluster is healthy.
func (c *Cluster) roll(ctx context.Context, change func(*node)) error {
	for _, n := range c.all() {
		if err := n.stop(); err != nil {
			return err
		}
		change(n)
		if err := n.start(); err != nil {
			return err
		}
		if err := c.settle(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return c.WaitHealthy(ctx)
}

// grow adds a node. The returned Undo decommissions that node.
func grow(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	n, err := c.add()
	if err != nil {
		return nil, err
	}
	undo := func(ctx context.Context) error { return c.decommission(ctx, n) }
	if err := n.start(); err != nil {
		return undo, err
	}
	return undo, c.settle(ctx)
}

func scaleOut(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	_, err := grow(ctx, c, nil)
	return noUndo, err
}

// maxShardGrowth keeps a long run from splitting until the machine is overloaded.
const maxShardGrowth = 4

func splitShards(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return noUndo, c.monitor.DoubleShards(ctx, min(maxShardGrowth*c.cfg.Shards, placement.MaxShards))
}

// replaceNode adds a node and decommissions the victim.
func replaceNode(ctx context.Context, c *Cluster, victims []*node) (plan.Undo, error) {
	for _, victim := range victims {
		if undo, err := grow(ctx, c, nil); err != nil {
			return undo, err
		}
		if err := c.decommission(context.WithoutCancel(ctx), victim); err != nil {
			return noUndo, err
		}
	}
	return noUndo, nil
}

// decommission moves a node's data to its peers and removes the node.
func (c *Cluster) decommission(ctx context.Context, n *node) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	err := c.monitor.Decommission(ctx, n.name)
	c.updateNodes(func(nodes []*node) []*node {
		return slices.DeleteFunc(nodes, func(other *node) bool { return other == n })
	})
	c.updateJoinFlags()
	return errors.Join(err, n.remove())
}

// rotateKey rotates the cluster key in three steps: accept the new key, use it, remove the old key.
func rotateKey(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	path := filepath.Join(c.cfg.Dir, keyFile)
	before, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	after := localnode.NewKey()
	for _, content := range []string{string(before) + "\n" + after, after + "\n" + string(before), after} {
		if err := c.setKey(ctx, path, content); err != nil {
			return noUndo, err
		}
	}
	return noUndo, nil
}

// setKey writes the key file and waits until every node has logged a key reload.
func (c *Cluster) setKey(ctx context.Context, path, content string) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	from := make(map[*node]int64)
	for _, n := range c.all() {
		from[n] = n.logSize()
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		return err
	}
	for _, n := range c.all() {
		for !bytes.Contains(n.readLog(from[n]), []byte("cluster keys reloaded")) {
			if !retry.Sleep(ctx, logPollInterval) {
				return fmt.Errorf("%s did not reload the cluster key", n.name)
			}
		}
	}
	return nil
}
