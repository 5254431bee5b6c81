package main

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	operationTimeout = 30 * time.Second
	setupWorkers     = 64
)

// errFailed marks an operation that counts as failed without ending the benchmark, such as a request that
// an overloaded node sheds.
var errFailed = errors.New("failed")

// A client performs one operation at a time.
type client interface {
	// do performs operation number n, counted from 0, and waits at most operationTimeout for its result.
	do(ctx context.Context, n int) error
	close()
}

// A load is a number of clients that each repeat an operation.
type load struct {
	name    string
	clients int
	// interval is the time between two operations of a client. Latency counts from when an operation is
	// due, so it includes the wait for a slow predecessor. If it is 0, clients do not pause.
	interval time.Duration
	connect  func(ctx context.Context, number int) (client, error)
}

// sample holds the operations that ended within a period.
type sample struct {
	latencies []time.Duration // of those that succeeded
	failed    int
}

// generator runs a load.
type generator struct {
	clients []client
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	sample sample
	err    error // the first that ended a client
}

// start connects all clients and starts their operations. Unless it fails, the caller must call stop.
func (l load) start(ctx context.Context) (*generator, error) {
	issuing, cancel := context.WithCancel(ctx)
	g := &generator{clients: make([]client, l.clients), cancel: cancel}
	err := forEach(ctx, l.clients, func(i int) error {
		c, err := l.connect(ctx, i)
		if err == nil {
			g.clients[i] = c
		}
		return err
	})
	if err != nil {
		return nil, errors.Join(err, g.stop())
	}
	began := time.Now()
	for i, c := range g.clients {
		g.running.Go(func() {
			due := began.Add(l.interval * time.Duration(i) / time.Duration(l.clients))
			for n := 0; retry.Sleep(issuing, time.Until(due)); n, due = n+1, due.Add(l.interval) {
				if l.interval == 0 {
					due = time.Now()
				}
				if err := c.do(ctx, n); !g.record(time.Since(due), err) {
					return
				}
			}
		})
	}
	return g, nil
}

// record reports whether the client can continue.
func (g *generator) record(latency time.Duration, err error) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case err == nil:
		g.sample.latencies = append(g.sample.latencies, latency)
	case errors.Is(err, errFailed):
		g.sample.failed++
	case g.err == nil:
		g.err = err
	}
	return g.err == nil
}

// take returns the operations since the previous call.
func (g *generator) take() (s sample) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, g.sample = g.sample, sample{}
	return s
}

// stop waits for the operations in progress, disconnects, and returns the error that ended a client, if any.
func (g *generator) stop() error {
	g.cancel()
	g.running.Wait()
	for _, c := range g.clients {
		if c != nil {
			c.close()
		}
	}
	return g.err
}

// forEach calls work for each number below n, with setupWorkers calls at a time. It stops at the
// first error.
func forEach(ctx context.Context, n int, work func(i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, setupWorkers) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := work(i); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
