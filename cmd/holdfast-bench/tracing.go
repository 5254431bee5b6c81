package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"time"
)

// measureTracing compares a node that exports 1% of its traces, and is watched in a console, with a node
// that does neither. The collector only discards what it receives, because a real one would run on
// another machine.
func measureTracing(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	defer collector.Close()
	observed, err := startHoldfastEnv(ctx, []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL, "OTEL_TRACES_SAMPLER=parentbased_traceidratio", "OTEL_TRACES_SAMPLER_ARG=0.01",
	}, o, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, observed.stop()) }()
	plain, err := startHoldfastEnv(ctx, []string{"OTEL_SDK_DISABLED=true"}, o, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, plain.stop()) }()

	t.other = "neither"
	console := openConsole{node: observed}
	for _, workload := range incrementWorkloads(o.clients) {
		load := func(p *process) (loadResult, error) {
			return httpLoad{addresses: []string{p.httpAddr}, clients: o.clients, path: workload.path}.run(ctx, o.slice)
		}
		row, err := alternateLoads(o.rounds, func() (loadResult, error) {
			polled := make(chan error, 1)
			go func() { polled <- console.poll(ctx, o.slice) }()
			result, err := load(observed)
			return result, errors.Join(err, <-polled)
		}, func() (loadResult, error) { return load(plain) })
		if err != nil {
			return err
		}
		row.name, row.goal = "durable increments/s with 1% traced and an open console, "+workload.name, ">= 0.97"
		t.add(row)
	}
	metrics, err := observed.scrape(ctx)
	if err == nil && metrics["holdfast_trace_spans_exported_total"] == 0 {
		err = errors.New("the node has exported no spans; use more rounds")
	}
	return err
}

// openConsole sends the requests of the console's overview page, which is its most expensive one.
type openConsole struct {
	node    *process
	seconds int // for which the page has been open
}

// poll keeps the page open for the given time. It must run only while its node is being measured, or
// it would slow down both nodes alike.
func (c *openConsole) poll(ctx context.Context, length time.Duration) error {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		paths := []string{"/api/v1/cluster", "/api/v1/activity?seconds=4"}
		if c.seconds%3 == 0 {
			paths = append(paths, "/api/v1/top?limit=6")
		}
		for _, path := range paths {
			if _, err := c.node.get(ctx, path); err != nil {
				return fmt.Errorf("console: %w", err)
			}
		}
		c.seconds++
		if length -= time.Second; length <= 0 {
			return nil
		}
		<-ticker.C
	}
}
