package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// restartResult describes a rolling restart as the players saw it.
type restartResult struct {
	pauses    []time.Duration // for each player and restart, the longest time between two ticks
	rewinds   int             // ticks whose number was not above that of the player's previous tick
	failovers int             // ownerships that ended without a handover
}

func measureRestart(ctx context.Context, o options, dir string, t *resultTable) error {
	if !slices.Contains(strings.Split(o.roomRows, ","), "restart") {
		return nil
	}
	r, err := rollingRestart(ctx, o, dir, clusterRooms)
	if err != nil {
		return fmt.Errorf("rolling restart: %w", err)
	}
	for _, row := range [][3]string{
		{"rewound ticks", strconv.Itoa(r.rewinds), "0"},
		{"unplanned failovers", strconv.Itoa(r.failovers), "0"},
		{"longest time between two ticks, p50", duration(median(r.pauses)), "-"},
		{"longest time between two ticks, p99", duration(quantile(r.pauses, 0.99)), "< 200 ms"},
	} {
		t.add(resultRow{name: "rolling restart: " + row[0], holdfast: row[1], other: "-", ratio: "-", goal: row[2]})
	}
	return nil
}

// rollingRestart restarts each of three nodes in turn while rooms play. The players of each room are
// spread over all nodes, so each restart moves rooms and also closes sockets.
func rollingRestart(ctx context.Context, o options, dir string, rooms int) (result restartResult, err error) {
	nodes, err := startNodes(ctx, o, dir, o.shards)
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, nodes.stop()) }()
	var addresses atomic.Pointer[[]string]
	addresses.Store(new(nodes.addresses()))
	all, stop := startPlayers(ctx, rooms, func() []string { return *addresses.Load() })
	defer stop()
	if _, err := awaitTicks(ctx, all); err != nil {
		return result, err
	}
	for i, node := range nodes {
		failovers, err := stopAndCountFailovers(ctx, node)
		if err != nil {
			return result, err
		}
		result.failovers += failovers
		if node, err = start(ctx, nil, node.cmd.Path, node.cmd.Args[1:]...); err != nil {
			return result, err
		}
		nodes[i] = node
		addresses.Store(new(nodes.addresses()))
		if err := nodes.waitBalanced(ctx); err != nil {
			return result, err
		}
		pauses, err := awaitTicks(ctx, all)
		if err != nil {
			return result, err
		}
		result.pauses = append(result.pauses, pauses...)
	}
	for _, node := range nodes {
		failovers, err := countFailovers(ctx, node)
		if err != nil {
			return result, err
		}
		result.failovers += failovers
	}
	result.rewinds = countRewinds(all)
	return result, nil
}

// waitBalanced waits until every shard has an owner, and every node owns at least half of its share.
func (n processCluster) waitBalanced(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	for {
		shards, err := n[:1].sum(ctx, metricShards)
		if err != nil {
			return err
		}
		owned, err := n.metric(ctx, metricOwned)
		if err != nil {
			return err
		}
		total := 0.0
		for _, count := range owned {
			total += count
		}
		if total == shards && slices.Min(owned) >= math.Floor(shards/members/2) {
			return nil
		}
		if !retry.Sleep(ctx, scrapePause) {
			return fmt.Errorf("the nodes own %v of %v shards: %w", owned, shards, context.Cause(ctx))
		}
	}
}

// stopAndCountFailovers stops a node gracefully, and returns its last count of failovers.
func stopAndCountFailovers(ctx context.Context, node *process) (failovers int, err error) {
	stopped := make(chan error, 1)
	go func() { stopped <- node.stop() }()
	for {
		if count, err := countFailovers(ctx, node); err == nil { // fails once the admin listener has closed
			failovers = count
		}
		select {
		case err := <-stopped:
			return failovers, err
		case <-time.After(scrapePause):
		}
	}
}

func countFailovers(ctx context.Context, node *process) (failovers int, err error) {
	text, err := node.get(ctx, "/metrics")
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, "holdfast_ownerships_ended_total{"); ok && !strings.Contains(rest, "handed_over") {
			count, _ := strconv.Atoi(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' '):]))
			failovers += count
		}
	}
	return failovers, err
}
