package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The load that saturates replication. Each request stores 480 KiB.
const (
	writerObjects    = 60
	clientsPerWriter = 8
	writersLength    = 15 * time.Second
)

// writersResult describes rooms that play beside objects that write as much as they can.
type writersResult struct {
	pauses  []time.Duration // for each player, the longest time between two ticks
	rewinds int
	writes  loadResult
}

func measureWriters(ctx context.Context, o options, dir string, t *resultTable) error {
	if !slices.Contains(strings.Split(o.roomRows, ","), "writers") {
		return nil
	}
	r, err := playBesideWriters(ctx, o, dir, clusterRooms, writerObjects, writersLength)
	if err != nil {
		return fmt.Errorf("rooms beside writers: %w", err)
	}
	for _, row := range [][3]string{
		{"rewound ticks", strconv.Itoa(r.rewinds), "0"},
		{"longest time between two ticks, p50", duration(median(r.pauses)), "-"},
		{"longest time between two ticks, p99", duration(quantile(r.pauses, 0.99)), "-"},
		{"large writes per second", fmt.Sprintf("%.0f", r.writes.rate), "-"},
		{"large writes answered with 503 or 504", strconv.Itoa(r.writes.unavailable), "-"},
	} {
		t.add(resultRow{name: "beside writers: " + row[0], holdfast: row[1], other: "-", ratio: "-", goal: row[2]})
	}
	return nil
}

// playBesideWriters runs rooms on three nodes while other objects saturate replication.
func playBesideWriters(ctx context.Context, o options, dir string, rooms, writers int, length time.Duration) (r writersResult, err error) {
	nodes, err := startNodes(ctx, o, dir, o.shards)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, nodes.stop()) }()
	all, stop := startPlayers(ctx, rooms, nodes.addresses)
	defer stop()
	if _, err := awaitTicks(ctx, all); err != nil {
		return r, err
	}
	load := httpLoad{addresses: nodes.addresses(), clients: writers * clientsPerWriter, unavailable: math.MaxInt}
	load.path = func(client, _ int) string { return "/objects/Writer/w" + strconv.Itoa(client/clientsPerWriter) }
	if r.writes, err = load.run(ctx, length); err != nil {
		return r, err
	}
	r.pauses, err = awaitTicks(ctx, all)
	r.rewinds = countRewinds(all)
	return r, err
}
