package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/holdfast-bench/internal/loadgen"
)

const (
	overloadFactor = 3
	// normalShare is the load before and after the overload, as a share of the capacity.
	normalShare  = 0.5
	recoveryTime = 2 * time.Second
	// overloadConnections leaves room for other files under a limit of 20,000 per process.
	overloadConnections = 16_000

	metricElections = "holdfast_elections_won_total"
	metricStrikes   = "holdfast_strikes_total"
)

// cheapOverload overloads the nodes with increments. The capacity is the highest closed-loop rate
// without direct routing.
func (s *clusterSuite) cheapOverload(ctx context.Context) error {
	var missing []setting
	for _, set := range []setting{{anyNode, 1024}, {anyNode, 4095}} {
		if _, ok := s.report.writes[set]; !ok {
			missing = append(missing, set)
		}
	}
	if len(missing) > 0 {
		if _, err := s.alternate(ctx, 1, missing...); err != nil {
			return err
		}
	}
	return s.openLoop(ctx, "open loop", manyPaths(), s.report.peak(anyNode).rate)
}

// costlyOverload overloads new nodes with writes that need milliseconds of processor time. The generator
// is then cheap in comparison, so it can send the full rate even if it shares the processors.
func (s *clusterSuite) costlyOverload(ctx context.Context) (err error) {
	if err := s.stop(); err != nil {
		return err
	}
	dir, o := filepath.Join(s.data, "costly"), s.options
	if err := os.Mkdir(dir, 0o750); err != nil {
		return err
	}
	if o.holdfast, err = buildHoldfast(ctx, dir, sqlNode); err != nil {
		return err
	}
	if s.nodes, err = startNodes(ctx, o, dir, s.shards, "--log-level=error"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	load := loadgen.Load{Addresses: s.nodes.addresses(), Paths: make([]string, manyObjects)}
	for i := range load.Paths {
		load.Paths[i] = fmt.Sprintf("/objects/GoRowStore/%d/hash", i)
	}
	var peak sample
	for _, clients := range []int{256, 512} {
		one, err := s.increments(ctx, load, clients, 2*s.cluster.warmUp, 2*s.slice)
		if err != nil {
			return err
		}
		if one.rate > peak.rate {
			peak = one
		}
	}
	return s.openLoop(ctx, fmt.Sprintf("open loop with writes of %s CPU time", duration(peak.serverCPU)), load.Paths, peak.rate)
}

// openLoop offers three times the peak rate, between two periods of normal load.
func (s *clusterSuite) openLoop(ctx context.Context, name string, paths []string, peak float64) error {
	elections, strikes, err := s.disruptions(ctx)
	if err != nil {
		return err
	}
	normal := func(length time.Duration) loadgen.Phase {
		return loadgen.Phase{Length: length, Rate: normalShare * peak}
	}
	overload := loadgen.Phase{Length: s.cluster.overload, Rate: overloadFactor * peak}
	profiled := s.profile(ctx, s.nodes[0], "overload", s.cluster.warmUp+s.slice+overload.Length)
	load := loadgen.Load{Addresses: s.nodes.addresses(), Paths: paths, Connections: overloadConnections}
	meter := startMeter(s.nodes)
	results, err := load.Run(ctx, normal(s.cluster.warmUp), normal(s.slice), overload, normal(recoveryTime), normal(s.slice))
	if err := errors.Join(err, profiled()); err != nil {
		return err
	}
	sent := 0
	for _, r := range results {
		sent += r.Sent()
	}
	_, clientCPU, err := meter.per(sent)
	if err != nil {
		return err
	}
	electionsAfter, strikesAfter, err := s.disruptions(ctx)
	if err != nil {
		return err
	}
	elections, strikes = electionsAfter-elections, strikesAfter-strikes

	before, during, after := results[1], results[2], results[4]
	offered := float64(during.Sent()) / overload.Length.Seconds()
	s.report.target(fmt.Sprintf("%s for %.0f s: requests/s sent against the peak rate", name, overload.Length.Seconds()),
		count(offered)+" against "+count(peak), fmt.Sprintf("%.2f", offered/peak), "3", offered >= 0.99*overload.Rate)
	s.report.target("… goodput against the peak rate",
		fmt.Sprintf("%s/s; in total %s rejected, %s failed", count(during.Goodput), count(during.Rejected), count(during.Failed)),
		roundedDown(during.Goodput/peak), "≥ 0.8", during.Goodput >= 0.8*peak)
	p99 := during.Quantile(0.99)
	s.report.target("… p99 of accepted requests, from when they were due", duration(p99), "", "< 1 s", p99 > 0 && p99 < time.Second)
	p99 = during.ResponseQuantile(0.99)
	s.report.target("… p99 of accepted requests, from when they were sent", duration(p99), "", "< 1 s", p99 > 0 && p99 < time.Second)
	s.report.target("… elections and quarantine strikes", count(elections)+" and "+count(strikes), "", "0", elections+strikes == 0)
	lost, ratio := after.Rejected+after.Failed+after.Unsent, after.Quantile(0.99).Seconds()/before.Quantile(0.99).Seconds()
	s.report.target("… p99 at half the peak rate, 2 s later against before",
		fmt.Sprintf("%s against %s; %s errors", duration(after.Quantile(0.99)), duration(before.Quantile(0.99)), count(lost)),
		roundedUp(ratio), "≤ 2, no errors", ratio <= 2 && lost == 0)

	s.report.note("In the %s, the load generator used %s of CPU time per request.", name, duration(clientCPU))
	if during.Unsent > 0 {
		s.report.note("The generator could not send %s of the %s requests within %v: it lacked CPU time, or its %s connections were busy.",
			count(during.Unsent), count(during.Unsent+during.Sent()), loadgen.MaxLag, count(overloadConnections))
	}
	if during.Failed > 0 {
		s.report.note("A request of the overload failed with `%s`.", during.Cause)
	}
	return nil
}

func (s *clusterSuite) disruptions(ctx context.Context) (elections, strikes float64, err error) {
	elections, electionsErr := s.nodes.sum(ctx, metricElections)
	strikes, err = s.nodes.sum(ctx, metricStrikes)
	return elections, strikes, errors.Join(electionsErr, err)
}
