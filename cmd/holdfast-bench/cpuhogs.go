package main

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"
)

const (
	hogs         = 192 // number of looping objects; with two CPUs, this puts eight on each JavaScript VM
	hogClients   = 8
	metricLosses = "holdfast_leaderships_lost_total"
)

// measureHogs measures the latency of a Go class while JavaScript objects loop forever on every
// node. It fails if any shard changes its leader.
func measureHogs(ctx context.Context, o options, dir string, t *resultTable) error {
	t.other = "other"
	script, err := packProject(ctx, dir, "")
	if err != nil {
		return err
	}
	const shards = 32
	n, err := startNodes(ctx, o, dir, shards, "--script", script, "--log-level=error") // each looping object logs a warning
	if err != nil {
		return err
	}
	defer n.stop() //nolint:errcheck // the data is discarded
	l := httpLoad{addresses: n.addresses(), clients: hogClients, path: manyIncrements(hogClients)}
	if _, err := l.run(ctx, o.slice); err != nil { // warm up
		return err
	}
	alone, err := l.run(ctx, o.slice)
	if err != nil {
		return err
	}
	before, err := n.sum(ctx, metricLosses)
	if err != nil {
		return err
	}
	looping, stop := context.WithCancel(ctx)
	defer stop()
	var calls sync.WaitGroup
	for i := range hogs {
		calls.Go(func() { startHog(looping, n.addresses()[i%len(n)], i) })
	}
	if _, err := l.run(ctx, o.slice); err != nil { // let all loops start
		return err
	}
	beside, err := l.run(ctx, time.Duration(o.rounds)*o.slice)
	if err != nil {
		return err
	}
	after, err := n.sum(ctx, metricLosses)
	if err != nil {
		return err
	}
	stop()
	calls.Wait()
	if after != before {
		return fmt.Errorf("%v leaderships were lost while JavaScript objects looped", after-before)
	}
	p99 := func(r loadResult) time.Duration { return quantile(r.latencies, 0.99) }
	t.add(durations(fmt.Sprintf("p99 of an increment in Go, 3 nodes, while %d objects in JavaScript loop; other: without", hogs),
		p99(beside), p99(alone), "<= 50 ms"))
	return nil
}

// startHog sends a request to an object that loops forever, and waits until ctx ends.
func startHog(ctx context.Context, address string, number int) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/Hog/"+strconv.Itoa(number), nil)
	if err != nil {
		return
	}
	response, err := (&http.Client{}).Do(request)
	if err == nil {
		response.Body.Close()
	}
}
