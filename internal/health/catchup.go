package health

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// catchUpTimeout limits how long a lagging replica keeps the node unready. One shard without an
	// owner must not keep the node from serving all the others.
	catchUpTimeout  = time.Minute
	catchUpInterval = 250 * time.Millisecond
)

// catchUpTracker waits for a node's replicas to catch up after startup. A replica has caught up
// once it has applied the commit index that the shard's owner first reported.
type catchUpTracker struct {
	remaining atomic.Int64 // replicas still behind; -1 before the first poll
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

func startCatchUp(overview func(context.Context) cluster.Overview, log *slog.Logger) *catchUpTracker {
	ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
	c := &catchUpTracker{cancel: cancel}
	c.remaining.Store(-1)
	c.running.Go(func() { c.run(ctx, overview, log) })
	return c
}

func (c *catchUpTracker) close() {
	c.cancel()
	c.running.Wait()
}

func (c *catchUpTracker) check() error {
	switch left := c.remaining.Load(); {
	case left < 0:
		return errors.New("starting: fetching commit indexes from shard owners")
	case left > 0:
		return fmt.Errorf("catching up: %d replicas are behind their leaders", left)
	}
	return nil
}

func (c *catchUpTracker) run(ctx context.Context, overview func(context.Context) cluster.Overview, log *slog.Logger) {
	began := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	targets := make(map[placement.ShardID]catchUpTarget)
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				log.Warn("replica catch-up timed out; reporting ready anyway", "left", c.remaining.Load())
				c.remaining.Store(0)
			}
			return
		}
		view := overview(ctx)
		if ctx.Err() != nil {
			continue // the overview may be incomplete
		}
		if c.remaining.Load() < 0 {
			targets = catchUpTargets(view)
		}
		c.remaining.Store(int64(updateTargets(targets, view)))
		if c.remaining.Load() == 0 {
			log.Info("all replicas have caught up", "took", time.Since(began).Round(time.Millisecond))
			return
		}
		timer.Reset(catchUpInterval)
	}
}

const (
	// replicationTimeout limits WaitForReplication, so that a node that fails during bootstrap does
	// not keep the others from serving.
	replicationTimeout  = 10 * time.Second
	replicationInterval = 50 * time.Millisecond
)

// WaitForReplication waits until every shard has its desired number of voters. Shards have fewer
// voters for a second or two after bootstrap. During that time a write may be stored on only one
// disk, and one failed node may cost a shard its quorum. After replicationTimeout,
// WaitForReplication logs a warning and returns nil. It returns an error only if ctx is done.
func WaitForReplication(ctx context.Context, overview func(context.Context) cluster.Overview, log *slog.Logger) error {
	bounded, cancel := context.WithTimeout(ctx, replicationTimeout)
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for left := -1; ; {
		select {
		case <-timer.C:
		case <-bounded.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			log.Warn("shards are under-replicated; serving clients anyway", "shards", left)
			return nil
		}
		view := overview(bounded)
		if left = underReplicated(view); left == 0 && bounded.Err() == nil {
			return nil
		}
		// Every node polls every other node, so the interval grows with the cluster to keep the
		// load on each node constant.
		timer.Reset(replicationInterval * time.Duration(max(1, len(view.Nodes)/placement.ReplicationFactor)))
	}
}

func underReplicated(view cluster.Overview) (shards int) {
	for _, shard := range view.Shards {
		voters := 0
		for _, r := range shard.Replicas {
			if r.Role == cluster.RoleVoter {
				voters++
			}
		}
		if voters < len(shard.Wanted) {
			shards++
		}
	}
	return shards
}

// catchUpTarget is the log index that a replica must apply.
type catchUpTarget struct {
	replica uint64 // replica number
	index   uint64 // 0 until an owner has reported its commit index
}

// catchUpTargets returns an empty target for each local replica that may be a voter. No quorum depends on the
// others, and their paced copies can take minutes.
func catchUpTargets(view cluster.Overview) map[placement.ShardID]catchUpTarget {
	targets := make(map[placement.ShardID]catchUpTarget)
	for _, shard := range view.Shards {
		for _, r := range shard.Replicas {
			if r.Node == view.SeenBy && r.Applied != nil && r.Role != cluster.RoleOutside && r.Role != cluster.RoleNonvoter {
				targets[shard.Shard] = catchUpTarget{replica: r.Number}
			}
		}
	}
	return targets
}

// updateTargets removes the targets of replicas that have caught up, were removed or have stopped.
// It returns the number of targets left. A stopped replica needs an operator, so waiting would not
// help.
func updateTargets(targets map[placement.ShardID]catchUpTarget, view cluster.Overview) (left int) {
	for _, shard := range view.Shards {
		target, ok := targets[shard.Shard]
		if !ok {
			continue
		}
		delete(targets, shard.Shard)
		for _, r := range shard.Replicas {
			if r.Number != target.replica || r.Applied == nil || r.Stopped != "" {
				continue
			}
			if target.index == 0 && r.Lag != nil {
				target.index = *r.Applied + *r.Lag
			}
			if target.index == 0 || *r.Applied < target.index {
				targets[shard.Shard] = target
			}
		}
	}
	return len(targets)
}
