package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	memoryIdleTimeout = time.Second
	settleTimeout     = 60 * time.Second
	scrapePause       = 50 * time.Millisecond
	socketsPerRoom    = 100
)

const (
	metricLive    = "go_gc_heap_live_bytes"
	metricStacks  = "go_memstats_stack_inuse_bytes"
	metricCycles  = "go_gc_cycles_total_gc_cycles_total"
	metricObjects = "holdfast_activations"
)

// measureMemory measures the memory of an idle object, an evicted object and an idle socket.
func measureMemory(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	active, err := startMemoryNode(ctx, o, dir, time.Hour)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, active.stop()) }()
	before, err := active.heldBytes(ctx)
	if err != nil {
		return err
	}
	if err := active.wake(ctx, "active", o.objects); err != nil {
		return err
	}
	after, err := active.heldBytes(ctx)
	if err != nil {
		return err
	}
	t.add(memoryRow("active idle object", after-before, o.objects, "<= 4096"))

	idle, err := startMemoryNode(ctx, o, dir, memoryIdleTimeout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, idle.stop()) }()
	// Create two sets of objects and measure only the second. The first set grows the node's tables
	// and caches, so that this one-time growth is not counted.
	var held [2]float64
	for generation := range held {
		if err := idle.wake(ctx, "generation-"+strconv.Itoa(generation), o.objects); err != nil {
			return err
		}
		if err := idle.waitEvicted(ctx); err != nil {
			return err
		}
		if held[generation], err = idle.heldBytes(ctx); err != nil {
			return err
		}
	}
	t.add(memoryRow("evicted object", held[1]-held[0], o.objects, "0"))

	perSocket, err := idle.socketBytes(ctx, o)
	if err != nil {
		return err
	}
	t.add(memoryRow("idle socket of a hibernated object", perSocket, o.sockets, "<= 12288"))
	return nil
}

func memoryRow(what string, bytes float64, count int, goal string) resultRow {
	return resultRow{name: "bytes per " + what, holdfast: fmt.Sprintf("%.0f", bytes/float64(count)), other: "-", ratio: "-", goal: goal}
}

// heapMeasuredNode is a node that collects garbage often, so that its live heap metric is current.
type heapMeasuredNode struct{ serverUnderTest }

func startMemoryNode(ctx context.Context, o options, dir string, idle time.Duration) (heapMeasuredNode, error) {
	p, err := startHoldfastEnv(ctx, []string{"GOGC=5"}, o, dir, "--idle-timeout", idle.String(), "--max-objects", strconv.Itoa(2*o.objects))
	return heapMeasuredNode{serverUnderTest{process: p, root: "/objects/"}}, err
}

func (n heapMeasuredNode) socketBytes(ctx context.Context, o options) (float64, error) {
	before, err := n.heldBytes(ctx)
	if err != nil {
		return 0, err
	}
	for room := range (o.sockets + socketsPerRoom - 1) / socketsPerRoom {
		size := min(socketsPerRoom, o.sockets-room*socketsPerRoom)
		a, err := dialGroup(ctx, []string{n.httpAddr}, "/objects/ChatRoom/idle-"+strconv.Itoa(room), size)
		if err != nil {
			return 0, err
		}
		defer a.close()
	}
	if err := n.waitEvicted(ctx); err != nil {
		return 0, err
	}
	after, err := n.heldBytes(ctx)
	return after - before, err
}

func (n heapMeasuredNode) waitEvicted(ctx context.Context) error {
	_, err := n.scrapeUntil(ctx, func(metrics map[string]float64) bool { return metrics[metricObjects] == 0 })
	return err
}

// heldBytes returns the size of the live heap and stacks after two more GC cycles. Repeatedly
// scraping the metrics allocates enough to trigger those cycles.
func (n heapMeasuredNode) heldBytes(ctx context.Context) (float64, error) {
	start, err := n.scrape(ctx)
	if err != nil {
		return 0, err
	}
	metrics, err := n.scrapeUntil(ctx, func(metrics map[string]float64) bool {
		return metrics[metricCycles] >= start[metricCycles]+2
	})
	return metrics[metricLive] + metrics[metricStacks], err
}

func (n heapMeasuredNode) scrapeUntil(ctx context.Context, enough func(map[string]float64) bool) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		metrics, err := n.scrape(ctx)
		if err != nil || enough(metrics) {
			return metrics, err
		}
		if !retry.Sleep(ctx, scrapePause) {
			return nil, fmt.Errorf("memory: the node did not settle: %w", ctx.Err())
		}
	}
}
