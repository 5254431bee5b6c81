package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// measureIdle measures the CPU and memory of an idle node for several shard counts.
func measureIdle(ctx context.Context, o options, dir string, t *resultTable) error {
	t.other = ""
	for _, part := range []struct {
		shards         int
		cpuAim, memAim string
	}{
		{32, "< 5 %", "-"},
		{64, "< 9 %", "-"},
		{256, "-", "< 100 MB"},
	} {
		sub, err := os.MkdirTemp(dir, "idle-")
		if err != nil {
			return fmt.Errorf("idle: %w", err)
		}
		cpu, resident, err := idleUsage(ctx, o, sub, part.shards)
		if err != nil {
			return err
		}
		shards := fmt.Sprintf("per node, %d nodes, %d shards, idle", members, part.shards)
		t.add(resultRow{name: "CPU " + shards, holdfast: fmt.Sprintf("%.1f %% of a core", 100*cpu), goal: part.cpuAim})
		t.add(resultRow{name: "memory (resident) " + shards, holdfast: fmt.Sprintf("%.0f MB", resident/1e6), goal: part.memAim})
	}
	return nil
}

// idleUsage returns the highest CPU use, in cores, and the highest resident memory among the nodes
// of a new cluster.
func idleUsage(ctx context.Context, o options, dir string, shards int) (cpu, resident float64, err error) {
	n, err := startNodes(ctx, o, dir, shards)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, n.stop()) }()
	return n.idleUsage(ctx, o.idle)
}

// idleCPU is the row "idle" of the cluster benchmark.
func (s *clusterSuite) idleCPU(ctx context.Context) error {
	cpu, resident, err := s.nodes.idleUsage(ctx, s.idle)
	if err != nil {
		return err
	}
	shards, err := s.nodes.metric(ctx, metricShards)
	if err != nil {
		return err
	}
	s.report.target("idle CPU of the busiest node",
		fmt.Sprintf("%.2f%% of a core; %.0f shards, %.0f MB resident", 100*cpu, shards[0], resident/1e6), "", "< 2%", cpu < 0.02)
	return nil
}

func (n processCluster) idleUsage(ctx context.Context, wait time.Duration) (cpu, resident float64, err error) {
	var before, after [members]resourceUsage
	for i, pid := range n.pids() {
		if before[i], err = usageOf(pid); err != nil {
			return 0, 0, err
		}
	}
	began := time.Now()
	if !retry.Sleep(ctx, wait) {
		return 0, 0, ctx.Err()
	}
	length := time.Since(began)
	for i, pid := range n.pids() {
		if after[i], err = usageOf(pid); err != nil {
			return 0, 0, err
		}
		cpu = max(cpu, (after[i].cpu-before[i].cpu).Seconds()/length.Seconds())
		resident = max(resident, float64(after[i].residentBytes))
	}
	return cpu, resident, n.checkReplicas(ctx)
}

// checkReplicas verifies that the idle nodes still replicate writes.
func (n processCluster) checkReplicas(ctx context.Context) error {
	before, err := n.metric(ctx, metricWritten)
	if err != nil {
		return err
	}
	const clients = 8
	if _, err := (httpLoad{addresses: n.addresses(), clients: clients, path: manyIncrements(clients)}).run(ctx, time.Second); err != nil {
		return err
	}
	return n.checkReplicated(ctx, before)
}
