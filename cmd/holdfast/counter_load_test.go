package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/history"
)

// Size of a counterLoad.
const (
	loadObjects = 200
	loadPace    = 250 * time.Millisecond // interval between a client's writes; the total load is half of what two cores can handle
	loadShards  = 32
)

// counterLoad runs one client per counter against a process cluster.
type counterLoad struct {
	t       *testing.T
	cluster *processCluster
	client  *http.Client
	pace    time.Duration // interval between one client's writes
	objects []string      // hexadecimal IDs
	history *history.History

	gateways          atomic.Pointer[[]string] // base URLs of the nodes that clients talk to
	strict            atomic.Bool              // if set, any failed request fails the test
	unknown, rejected atomic.Int64
	firsts            firstWrites
	gaps              writeGaps
	latencies         latencyRecorder

	cancel  context.CancelFunc
	clients sync.WaitGroup
}

// startCounterLoad creates the counters through the first node and starts their clients.
func startCounterLoad(t *testing.T, c *processCluster) *counterLoad {
	t.Helper()
	return startCounters(t, c, loadObjects, loadPace)
}

func startCounters(t *testing.T, c *processCluster, objects int, pace time.Duration) *counterLoad {
	t.Helper()
	l := &counterLoad{t: t, cluster: c, client: newClient(t, nil), pace: pace, history: &history.History{}}
	for range objects {
		l.objects = append(l.objects, newObject(t, l.client, c.nodes[0].url, "Counter"))
	}
	ctx, cancel := context.WithCancel(t.Context())
	l.cancel = cancel
	l.avoidNode(-1)
	for i, object := range l.objects {
		l.clients.Go(func() { l.write(ctx, object, i) })
	}
	t.Cleanup(func() { cancel(); l.clients.Wait() })
	return l
}

// write increments one object until ctx ends. Clients start at different times. Otherwise their
// requests would queue up together, which would look like a stalled shard.
func (l *counterLoad) write(ctx context.Context, object string, turn int) {
	myTurn := time.NewTimer(l.pace * time.Duration(turn) / time.Duration(len(l.objects)))
	defer myTurn.Stop()
	select {
	case <-myTurn.C:
	case <-ctx.Done():
	}
	pace := time.NewTicker(l.pace)
	defer pace.Stop()
	for ; ctx.Err() == nil; turn++ {
		began := time.Now() // taken before loading gateways, so a write that began after avoidNode never uses the avoided node
		gateways := *l.gateways.Load()
		gateway := gateways[turn%len(gateways)]
		w := l.history.Begin(object, "")
		data, err := tryHTTP(ctx, l.client, http.MethodPost, gateway+"/ids/Counter/"+object+"/increment", "")
		var result struct{ Value int64 }
		if err == nil {
			err = json.Unmarshal(data, &result)
		}
		if ctx.Err() != nil {
			return
		}
		l.done(gateway, w, result.Value, err)
		l.gaps.record(object, err)
		l.firsts.record(object, began, err)
		l.latencies.record(time.Since(began))
		select {
		case <-pace.C:
		case <-ctx.Done():
		}
	}
}

// done records the outcome of a write and fails the test on an unexpected error.
func (l *counterLoad) done(gateway string, w int, number int64, err error) {
	status := &statusError{}
	isStatus := errors.As(err, &status)
	switch {
	case err == nil:
		l.history.End(w, number)
	case !slices.Contains(*l.gateways.Load(), gateway): // ignore the error: the gateway was removed during the request
	case l.strict.Load():
		l.t.Errorf("a client of %s: %v, want no failure", gateway, err)
	case isStatus && status.status == http.StatusServiceUnavailable:
		l.history.Reject(w)
		l.rejected.Add(1)
	case isStatus && status.status == http.StatusGatewayTimeout && strings.Contains(status.body, "outcome_unknown"):
		l.unknown.Add(1)
	default:
		l.t.Errorf("a client of %s: %v", gateway, err)
	}
}

// avoidNode directs clients away from the node with the given index. An index of -1 lets them use all nodes.
func (l *counterLoad) avoidNode(except int) {
	var gateways []string
	for i, p := range l.cluster.nodes {
		if i != except && p != nil {
			gateways = append(gateways, l.cluster.url(i))
		}
	}
	l.gateways.Store(&gateways)
}

// settled is like awaitSettled but returns the shards of one node.
func (l *counterLoad) settled(nodes, node int) []int {
	l.t.Helper()
	return awaitSettled(l.t, l.client, l.cluster.nodes[0], nodes)[fmt.Sprintf("node-%d", node+1)]
}

// awaitSettled waits for a healthy cluster of the given size and returns the shards by owner.
func awaitSettled(t *testing.T, client *http.Client, asker *nodeProcess, nodes int) map[string][]int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		var seen cluster.Overview
		err := fetch(ctx, client, asker.adminURL+"/api/v1/cluster", &seen)
		if err == nil && seen.State == cluster.ConditionOK && len(seen.Nodes) == nodes {
			owned := make(map[string][]int)
			for _, s := range seen.Shards {
				owned[string(s.Owner)] = append(owned[string(s.Owner)], int(s.Shard))
			}
			return owned
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			t.Fatalf("the cluster did not settle within a minute: %v; it is %s\n%s", err, seen.State, asker.stderr)
		}
	}
}

// stop ends the clients and checks the whole history.
func (l *counterLoad) stop() {
	l.t.Helper()
	l.cancel()
	l.clients.Wait()
	writes := history.ByObject(l.history.Copy())
	for _, object := range l.objects {
		var result struct{ Value int64 }
		if err := fetch(l.t.Context(), l.client, l.cluster.nodes[0].url+"/ids/Counter/"+object+"/get", &result); err != nil {
			l.t.Error(err)
		} else if err := history.CheckCounter(writes[object], result.Value).Err(); err != nil {
			l.t.Error(err)
		}
	}
	for i, p := range l.cluster.nodes {
		if p == nil {
			continue
		}
		if code := p.stop(l.t, syscall.SIGTERM); code != 0 {
			l.t.Errorf("exit code of node %d after SIGTERM = %d, want 0\n%s", i+1, code, p.stderr)
		}
	}
}

// shardOfHex returns the shard of an object by its ID.
func shardOfHex(object string) int {
	first, err := strconv.ParseUint(object[:16], 16, 64)
	if err != nil {
		panic(err)
	}
	return int(first % loadShards)
}

// writeGaps tracks the longest interval between two acknowledged writes of an object.
type writeGaps struct {
	mu      sync.Mutex           // guards the following fields
	last    map[string]time.Time // last acknowledgement by object
	longest time.Duration
}

func (g *writeGaps) record(object string, err error) {
	if err != nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if last, ok := g.last[object]; ok {
		g.longest = max(g.longest, now.Sub(last))
	} else if g.last == nil {
		g.last = make(map[string]time.Time)
	}
	g.last[object] = now
}

// reset returns and clears the longest gap.
func (g *writeGaps) reset() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	longest := g.longest
	g.longest = 0
	return longest
}

type latencyRecorder struct {
	mu   sync.Mutex // guards took
	took []time.Duration
}

func (l *latencyRecorder) record(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.took = append(l.took, took)
}

// reset summarizes and clears the samples.
func (l *latencyRecorder) reset() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := summary(l.took)
	l.took = nil
	return text
}

// summary formats the count, p50, p99 and maximum.
func summary(d []time.Duration) string {
	if len(d) == 0 {
		return "none"
	}
	d = slices.Sorted(slices.Values(d))
	at := func(q float64) time.Duration { return d[min(len(d)-1, int(q*float64(len(d))))].Round(time.Millisecond) }
	return fmt.Sprintf("n=%d, p50 %v, p99 %v, max %v", len(d), at(0.5), at(0.99), at(1))
}
