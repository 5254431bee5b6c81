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
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// settled bounds how long a step of a planned change may take the cluster.
const settled = 2 * time.Minute

func nothing(context.Context) error { return nil }

// restartAll is what an upgrade does, to the same version.
func restartAll(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	return nothing, c.roll(ctx, func(*node) {})
}

// upgrade gives every node the other binary, and keeps it for those to come.
func upgrade(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	c.cfg.Command, c.cfg.Upgrade = c.cfg.Upgrade, c.cfg.Command
	return nothing, c.roll(ctx, func(n *node) { n.command = c.cfg.Command })
}

// roll stops each node, changes it and starts it again, and goes on when the cluster is whole.
func (c *Cluster) roll(ctx context.Context, change func(*node)) error {
	for _, n := range c.all() {
		if err := n.end(); err != nil {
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
	ctx, cancel := context.WithTimeout(ctx, settled)
	defer cancel()
	return c.Whole(ctx)
}

// grow adds a node, which leaves again in the end.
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

// replaceNode has a new node join, and its victim leave for good.
func replaceNode(ctx context.Context, c *Cluster, victims []*node) (plan.Undo, error) {
	for _, victim := range victims {
		if undo, err := grow(ctx, c, nil); err != nil {
			return undo, err
		}
		if err := c.decommission(context.WithoutCancel(ctx), victim); err != nil {
			return nothing, err
		}
	}
	return nothing, nil
}

// decommission has the others take a node's data, and removes it.
func (c *Cluster) decommission(ctx context.Context, n *node) error {
	ctx, cancel := context.WithTimeout(ctx, settled)
	defer cancel()
	err := c.census.Decommission(ctx, n.name)
	c.change(func(nodes []*node) []*node {
		return slices.DeleteFunc(nodes, func(other *node) bool { return other == n })
	})
	c.introduce()
	return errors.Join(err, n.remove())
}

// newKey replaces the cluster's key as operators do: both are accepted, then the new one is used, then the old one goes.
func newKey(ctx context.Context, c *Cluster, _ []*node) (plan.Undo, error) {
	path := filepath.Join(c.cfg.Dir, keyFile)
	before, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	after := secret()
	for _, content := range []string{string(before) + "\n" + after, after + "\n" + string(before), after} {
		if err := c.setKey(ctx, path, content); err != nil {
			return nothing, err
		}
	}
	return nothing, nil
}

// setKey writes the key's file and waits until every node says that it has followed.
func (c *Cluster) setKey(ctx context.Context, path, content string) error {
	ctx, cancel := context.WithTimeout(ctx, settled)
	defer cancel()
	from := make(map[*node]int64)
	for _, n := range c.all() {
		from[n] = n.logSize()
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		return err
	}
	for _, n := range c.all() {
		for !bytes.Contains(n.logged(from[n]), []byte("the cluster's keys have changed")) {
			if !loadclient.Pause(ctx, settlePause) {
				return fmt.Errorf("%s does not follow the cluster's key", n.name)
			}
		}
	}
	return nil
}
