package pods

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
)

// grownKey is the ConfigMap key that records the ordinal of a temporarily added node, so that the
// next run can remove the node after a crash.
const grownKey = "grown"

func (c *Cluster) configMap() string { return c.name + "-chaos" }

func mayGrow(ctx context.Context, c *Cluster) error {
	return c.may(ctx,
		permission{verb: "patch", group: "apps", resource: "statefulsets", subresource: "scale", name: c.name},
		permission{verb: "patch", resource: "configmaps", name: c.configMap()},
		permission{verb: "delete", resource: "persistentvolumeclaims", name: c.claim(c.node(c.size()))},
	)
}

// recordGrown sets grownKey, or deletes it if grown is nil.
func (c *Cluster) recordGrown(ctx context.Context, grown any) error {
	return c.call(ctx, http.MethodPatch, mapKind, c.configMap(), map[string]any{"data": map[string]any{grownKey: grown}}, nil)
}

func (c *Cluster) scale(ctx context.Context, replicas int) error {
	return c.call(ctx, http.MethodPatch, setKind, c.name+"/scale", map[string]any{"spec": map[string]int{"replicas": replicas}}, nil)
}

// grow adds a node. Undoing it removes that node.
func grow(ctx context.Context, c *Cluster, _ plan.Fault, _ []string) (plan.Undo, error) {
	number := c.size()
	if err := c.recordGrown(ctx, strconv.Itoa(number)); err != nil {
		return nil, err
	}
	undo := func(ctx context.Context) error { return c.shrink(ctx, number) }
	if err := c.scale(ctx, number+1); err != nil {
		return undo, err
	}
	c.resize(number + 1)
	return undo, c.settle(ctx)
}

// shrink decommissions the node with the highest ordinal and deletes its pod. It also deletes the
// volume, because a decommissioned node cannot rejoin.
func (c *Cluster) shrink(ctx context.Context, number int) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	if err := c.monitor.Decommission(ctx, c.node(number)); err != nil {
		return fmt.Errorf("decommission %s: %w", c.node(number), err)
	}
	if err := c.scale(ctx, number); err != nil {
		return err
	}
	c.resize(number)
	if err := errors.Join(c.awaitDeleted(ctx, podKind, c.node(number)), c.remove(ctx, claimKind, c.claim(c.node(number)), nil)); err != nil {
		return err // keep the record for the next run
	}
	return c.recordGrown(ctx, nil)
}

// clearGrowth removes a node that an earlier fault added.
func (c *Cluster) clearGrowth(ctx context.Context, progress io.Writer) error {
	if c.may(ctx, permission{verb: "get", resource: "configmaps", name: c.configMap()}) != nil {
		return nil //nolint:nilerr // then no run can have grown the cluster
	}
	var notes struct{ Data map[string]string }
	err := c.call(ctx, http.MethodGet, mapKind, c.configMap(), nil, &notes)
	if err != nil || notes.Data[grownKey] == "" {
		return err
	}
	number, err := strconv.Atoi(notes.Data[grownKey])
	if err != nil {
		return fmt.Errorf("ConfigMap %s, %s: %w", c.configMap(), grownKey, err)
	}
	if c.size() != number+1 && c.size() != number { // the StatefulSet has been scaled since
		return c.recordGrown(ctx, nil)
	}
	fmt.Fprintf(progress, "removing %s, left by an earlier run\n", c.node(number)) //nolint:errcheck // progress output is best effort
	return c.shrink(ctx, number)
}
