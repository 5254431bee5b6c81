package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// A trial is what a benchmark measures in each round.
type trial struct {
	servers processCluster
	// loads run together. All CPU time of the servers is attributed to the first.
	loads []load
	// during, if set, runs under the loads, and is the measured period. Otherwise that lasts for -slice.
	during func(ctx context.Context) error

	rounds []round
}

// round is one measurement of a trial.
type round struct {
	length  time.Duration
	cpu     time.Duration // of all servers
	samples []sample      // by load
}

// alternate runs the trials of all sessions in turn. Every second round reverses the order.
func alternate(ctx context.Context, o options, sessions []*session) error {
	var order []*trial
	for i := range sessions[0].trials {
		for _, s := range sessions {
			order = append(order, s.trials[i])
		}
	}
	for range o.rounds {
		for _, t := range order {
			if err := t.run(ctx, o); err != nil {
				return fmt.Errorf("%s: %w", t.loads[0].name, err)
			}
		}
		slices.Reverse(order)
	}
	return nil
}

// run adds a round. The clients connect anew, so that a trial is idle while the others run.
func (t *trial) run(ctx context.Context, o options) (err error) {
	var generators []*generator
	for _, l := range t.loads {
		if o.saturate {
			l.interval = 0
		}
		g, startErr := l.start(ctx)
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, g.stop()) }()
		generators = append(generators, g)
	}
	take := func() (samples []sample) {
		for _, g := range generators {
			samples = append(samples, g.take())
		}
		return samples
	}
	retry.Sleep(ctx, o.slice/2) // warm up
	before, err := t.servers.usage()
	if err != nil {
		return err
	}
	take()
	began := time.Now()
	if t.during == nil {
		retry.Sleep(ctx, o.slice)
	} else if err := t.during(ctx); err != nil {
		return err
	}
	r := round{samples: take(), length: time.Since(began)}
	after, err := t.servers.usage()
	r.cpu = after.cpu - before.cpu
	t.rounds = append(t.rounds, r)
	return errors.Join(err, context.Cause(ctx))
}

// cpuPerOperation returns the servers' CPU time per successful operation of the first load.
func (r round) cpuPerOperation() time.Duration {
	return r.cpu / time.Duration(max(1, len(r.samples[0].latencies)))
}
