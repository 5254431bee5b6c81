package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

// ErrUnhealthy means that the cluster must be repaired before an operation.
var ErrUnhealthy = errors.New("the cluster is unhealthy")

// WantedShards returns the number of shards that the cluster has or is growing to.
func (n *Node) WantedShards() int { return n.control.Table().WantedShards }

// GrowShards makes the cluster split its shards, one at a time, until it has the given number. It returns at once;
// Overview shows the progress. The splits continue after any crash, and cannot be undone. GrowShards does nothing
// if the cluster already wants that many shards.
//
// Nothing has changed if the number fails placement.ValidateShards or the error is ErrUnhealthy. After any other
// error the outcome is unknown, and the call can be retried.
func (n *Node) GrowShards(ctx context.Context, shards int) error {
	if err := placement.ValidateShards(shards); err != nil || shards <= n.WantedShards() {
		return err
	}
	if problem := n.Overview(ctx).problem(); problem != "" {
		return fmt.Errorf("%w: %s", ErrUnhealthy, problem)
	}
	req := table.GrowShards{Shards: shards}
	resp, err := n.callLeader(ctx, peerRequest{Grow: &req}, func() control.Response { return n.control.GrowShards(req) })
	if err == nil && resp.Rejected != "" {
		err = errors.New(resp.Rejected)
	}
	if err != nil {
		return fmt.Errorf("cluster: grow to %d shards: %w", shards, err)
	}
	return nil
}

// growRetryInterval is the time between two attempts to reach the configured number of shards.
const growRetryInterval = 5 * time.Second

// growToConfigured calls GrowShards until it succeeds or ctx is done.
func (n *Node) growToConfigured(ctx context.Context, shards int) {
	for attempt := 0; retry.Sleep(ctx, growRetryInterval); attempt++ {
		err := n.GrowShards(ctx, shards)
		if err == nil || ctx.Err() != nil {
			return
		}
		if attempt%12 == 0 { // once a minute; a rollout makes the cluster unhealthy for a while
			n.cfg.Log.Info("waiting to split shards", "shards", n.Shards(), "wanted_shards", shards, "reason", err)
		}
	}
}

// problem describes what would hold up a split, or returns "".
func (o Overview) problem() string {
	if o.Control != ConditionOK {
		return "the control group has no leader"
	}
	for _, node := range o.Nodes {
		switch {
		case !node.Responded && node.Replicas > 0:
			return fmt.Sprintf("node %s does not respond", node.Name)
		case node.Responded && *node.Draining && node.Replicas > 0:
			return fmt.Sprintf("node %s is drained", node.Name)
		case node.Responded && *node.StorageFull:
			return fmt.Sprintf("the disk of node %s is full", node.Name)
		}
	}
	if i := slices.IndexFunc(o.Shards, func(s ShardOverview) bool { return s.State.severity() > ConditionMoving.severity() }); i >= 0 {
		return fmt.Sprintf("shard %d is in state %s", i, o.Shards[i].State)
	}
	return ""
}
