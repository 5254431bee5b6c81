package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/holdfast-bench/internal/loadgen"
)

// system is a way to write. All of them sync each write on a quorum before they respond.
type system string

const (
	anyNode    system = "Holdfast"
	ownerNode  system = "Holdfast, direct"
	viaWrk     system = "Holdfast, wrk"
	etcdSystem system = "etcd"
)

// plottedSystems returns the systems that have a curve in the plots.
func plottedSystems() []system { return []system{anyNode, ownerNode, etcdSystem} }

// setting is a closed loop of writes to manyObjects objects or keys.
type setting struct {
	system  system
	clients int
}

// sample is the result of one round.
type sample struct {
	rate      float64 // successful writes per second
	p50, p99  time.Duration
	serverCPU time.Duration // per write, summed over the servers
	clientCPU time.Duration // per write
	errors    int           // including those of the warm-up
	cause     string        // of one of the errors
}

type samples []sample

// summary returns the median of each figure, and the total of the errors.
func (all samples) summary() sample {
	s := sample{
		rate:      medianOf(all, func(s sample) float64 { return s.rate }),
		p50:       medianOf(all, func(s sample) time.Duration { return s.p50 }),
		p99:       medianOf(all, func(s sample) time.Duration { return s.p99 }),
		serverCPU: medianOf(all, func(s sample) time.Duration { return s.serverCPU }),
		clientCPU: medianOf(all, func(s sample) time.Duration { return s.clientCPU }),
	}
	for _, one := range all {
		s.errors, s.cause = s.errors+one.errors, cmp.Or(s.cause, one.cause)
	}
	return s
}

func medianOf[T float64 | time.Duration](all samples, field func(sample) T) T {
	var values []T
	for _, s := range all {
		values = append(values, field(s))
	}
	return median(values)
}

// rateRatio returns the median of the ratios of the rounds. Within a round, noise affects both
// sides about equally.
func rateRatio(ours, theirs samples) float64 {
	var ratios []float64
	for i := range ours {
		ratios = append(ratios, ours[i].rate/theirs[i].rate)
	}
	return median(ratios)
}

// alternate measures the settings in turn, and records the samples in the report.
func (s *clusterSuite) alternate(ctx context.Context, rounds int, settings ...setting) ([]samples, error) {
	before, err := s.nodes.metric(ctx, metricWritten)
	if err != nil {
		return nil, err
	}
	results := make([]samples, len(settings))
	for range rounds {
		for i, set := range settings {
			var one sample
			switch set.system {
			case etcdSystem:
				one, err = s.puts(ctx, etcdLoad{conns: min(s.etcdConns, set.clients), clients: set.clients, keys: manyObjects}, s.slice)
			case viaWrk:
				one, err = s.wrk(ctx, set.clients)
			default:
				load := loadgen.Load{Addresses: s.nodes.addresses(), Paths: manyPaths(), Direct: set.system == ownerNode}
				one, err = s.increments(ctx, load, set.clients, s.cluster.warmUp, s.slice)
			}
			if err != nil {
				return nil, fmt.Errorf("%s, %d clients: %w", set.system, set.clients, err)
			}
			results[i] = append(results[i], one)
		}
	}
	for i, set := range settings {
		s.report.addWrites(set, results[i].summary())
	}
	return results, s.nodes.checkReplicated(ctx, before)
}

func manyPaths() []string {
	paths := make([]string, manyObjects)
	for i := range paths {
		paths[i] = manyIncrements(1)(0, i)
	}
	return paths
}

// increments measures Holdfast for one round.
func (s *clusterSuite) increments(ctx context.Context, load loadgen.Load, clients int, warmUp, length time.Duration) (sample, error) {
	name := fmt.Sprintf("writes-%d", clients)
	if load.Direct {
		name += "-direct"
	}
	profiled := s.profile(ctx, s.nodes[0], name, warmUp+length)
	meter := startMeter(s.nodes)
	results, err := load.Run(ctx, loadgen.Phase{Length: warmUp, Clients: clients}, loadgen.Phase{Length: length, Clients: clients})
	if err != nil {
		return sample{}, errors.Join(err, profiled())
	}
	warm, measured := results[0], results[1]
	one := sample{
		rate: measured.Goodput, p50: measured.Quantile(0.5), p99: measured.Quantile(0.99),
		errors: warm.Rejected + warm.Failed + measured.Rejected + measured.Failed, cause: cmp.Or(measured.Cause, warm.Cause),
	}
	if load.Direct && measured.Routed == 0 {
		s.report.note("No response named an owner, so the requests of %q were forwarded as usual.", ownerNode)
	}
	one.serverCPU, one.clientCPU, err = meter.per(len(warm.Latencies) + len(measured.Latencies))
	return one, errors.Join(err, profiled())
}

// puts measures etcd for one round. etcd's load generator needs a request count instead of a
// duration, so puts estimates the count from the previous rate of the same number of clients.
func (s *clusterSuite) puts(ctx context.Context, load etcdLoad, length time.Duration) (sample, error) {
	if err := s.needEtcd(ctx); err != nil {
		return sample{}, err
	}
	if load.endpoints == nil {
		load.endpoints = s.etcd.endpoints
	}
	if s.etcd.rates[load.clients] == 0 { // warm up
		load.total = max(2*load.clients, min(200*load.clients, 4000))
		first, err := s.etcd.put(ctx, load)
		if err != nil {
			return sample{}, err
		}
		s.etcd.rates[load.clients] = first.rate
	}
	// The generator reports p99 only for 100 puts or more.
	load.total = max(200, 2*load.clients, int(s.etcd.rates[load.clients]*length.Seconds()))
	meter := startMeter(s.etcd.processCluster)
	result, err := s.etcd.put(ctx, load)
	if err != nil {
		return sample{}, err
	}
	s.etcd.rates[load.clients] = result.rate
	one := sample{rate: result.rate, p50: result.p50, p99: result.p99, clientCPU: result.cpu / time.Duration(load.total)}
	one.serverCPU, _, err = meter.per(load.total)
	return one, err
}

// manyConnections checks that more connections do not lower the throughput.
func (s *clusterSuite) manyConnections(ctx context.Context) error {
	results, err := s.alternate(ctx, s.rounds, setting{anyNode, 255}, setting{anyNode, 4095})
	if err != nil {
		return err
	}
	few, many, ratio := results[0].summary(), results[1].summary(), rateRatio(results[1], results[0])
	failed := few.errors + many.errors
	s.report.target("writes/s, 4,095 connections against 255",
		fmt.Sprintf("%s against %s; %s errors", count(many.rate), count(few.rate), count(failed)),
		roundedDown(ratio), "≥ 1.2, no errors", ratio >= 1.2 && failed == 0)
	return nil
}

// againstEtcd compares the throughput with etcd's, with and without direct routing.
func (s *clusterSuite) againstEtcd(ctx context.Context) error {
	for _, clients := range []int{256, 1024} {
		results, err := s.alternate(ctx, s.rounds, setting{anyNode, clients}, setting{ownerNode, clients}, setting{etcdSystem, clients})
		if err != nil {
			return err
		}
		for i, row := range []struct {
			what string
			goal float64
		}{{fmt.Sprintf("writes/s against etcd, %s clients", count(clients)), 1}, {"… with direct routing", 1.5}} {
			ratio := rateRatio(results[i], results[2])
			s.report.target(row.what, count(results[i].summary().rate)+" against "+count(results[2].summary().rate),
				roundedDown(ratio), fmt.Sprintf("≥ %.1f", row.goal), ratio >= row.goal)
		}
	}
	return nil
}

func curveClients() []int { return []int{16, 64, 256, 1024, 4095} }

// latencyCurve takes one sample for each point of the plots that no other row has measured.
func (s *clusterSuite) latencyCurve(ctx context.Context) error {
	var settings []setting
	for _, clients := range curveClients() {
		for _, sys := range plottedSystems() {
			if _, ok := s.report.writes[setting{sys, clients}]; !ok {
				settings = append(settings, setting{sys, clients})
			}
		}
	}
	_, err := s.alternate(ctx, 1, settings...)
	return err
}

// singleClient measures sequential writes through each node. The fastest node is taken to be the
// owner, or etcd's leader, because the others forward requests.
func (s *clusterSuite) singleClient(ctx context.Context) error {
	var ours, theirs [members]samples
	for range s.rounds {
		for i := range members {
			load := loadgen.Load{Addresses: s.nodes.addresses()[i : i+1], Paths: []string{oneIncrement(0, 0)}}
			one, err := s.increments(ctx, load, 1, s.cluster.warmUp/10, s.slice/4)
			if err != nil {
				return err
			}
			if one.errors > 0 {
				return fmt.Errorf("%d writes failed: %s", one.errors, one.cause)
			}
			ours[i] = append(ours[i], one)
			if err := s.needEtcd(ctx); err != nil {
				return err
			}
			if one, err = s.puts(ctx, etcdLoad{endpoints: s.etcd.endpoints[i : i+1], conns: 1, clients: 1, keys: 1}, s.slice/4); err != nil {
				return err
			}
			theirs[i] = append(theirs[i], one)
		}
	}
	our, their := sortedMedians(ours), sortedMedians(theirs)
	for i, what := range []string{"p50 of a single client against etcd, at the owner or leader", "… at another node"} {
		a, b := our[i*(members-1)], their[i*(members-1)]
		ratio := a.Seconds() / b.Seconds()
		s.report.target(what, duration(a)+" against "+duration(b), roundedUp(ratio), "≤ 0.85", ratio <= 0.85)
	}
	return nil
}

func (s *clusterSuite) needEtcd(ctx context.Context) (err error) {
	if s.etcd == nil {
		s.etcd, err = startEtcd(ctx, s.options, s.data)
	}
	return err
}

// sortedMedians returns the p50 latency of each node, lowest first.
func sortedMedians(nodes [members]samples) (p50 []time.Duration) {
	for _, node := range nodes {
		p50 = append(p50, node.summary().p50)
	}
	slices.Sort(p50)
	return p50
}
