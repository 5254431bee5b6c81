package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// maxUnavailable is how many 503 and 504 responses one connection may get in one round. A cluster
// that exceeds the limit is too unstable to measure.
const maxUnavailable = 100

// warmUpPuts is the number of puts sent to get a first estimate of etcd's rate.
const warmUpPuts = 2000

type roundResult struct {
	rate      float64 // writes per second
	p50, p99  time.Duration
	serverCPU time.Duration // per write, summed over the servers
	clientCPU time.Duration // per write

	unavailable int // 503 and 504 responses; Holdfast only
}

type roundResults []roundResult

func medianOf[T float64 | time.Duration](ts roundResults, field func(roundResult) T) T {
	var values []T
	for _, t := range ts {
		values = append(values, field(t))
	}
	return median(values)
}

// measureAgainstEtcd compares a Holdfast cluster with an etcd cluster. Both sync each write on a
// quorum before responding.
func measureAgainstEtcd(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	t.other = "etcd"
	theirs, err := startEtcd(ctx, o, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, theirs.stop()) }()
	ours, err := startNodes(ctx, o, dir, o.shards)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ours.stop()) }()
	a := etcdComparison{options: o, ours: ours, theirs: theirs, rate: 1}
	before, err := ours.metric(ctx, metricWritten)
	if err != nil {
		return err
	}
	owner, err := a.latency(ctx, t)
	if err != nil {
		return err
	}
	if err := a.throughput(ctx, t, owner); err != nil {
		return err
	}
	return ours.checkReplicated(ctx, before)
}

type etcdComparison struct {
	options

	ours   processCluster
	theirs *etcdCluster

	rate float64 // etcd's puts per second in its most recent round
}

func oneIncrement(int, int) string { return "/objects/Counter/one/increment" }

// throughput alternates between etcd puts and three Holdfast loads. The first load increments many
// objects, and the second increments one object. Both use all nodes, so two thirds of their requests
// are forwarded. The third load increments one object directly on its owner.
func (a *etcdComparison) throughput(ctx context.Context, t *resultTable, owner int) error {
	many := httpLoad{addresses: a.ours.addresses(), clients: a.clients, path: manyIncrements(a.clients)}
	one := httpLoad{addresses: a.ours.addresses(), clients: a.clients, path: oneIncrement}
	direct := httpLoad{addresses: a.ours.addresses()[owner : owner+1], clients: a.clients, path: oneIncrement}
	p := etcdLoad{endpoints: a.theirs.endpoints, conns: a.etcdConns, clients: a.clients, keys: manyObjects}

	warm := p
	warm.total = warmUpPuts
	first, err := a.theirs.put(ctx, warm)
	if err != nil {
		return err
	}
	a.rate = first.rate
	if _, err := many.run(ctx, a.slice); err != nil { // warm up
		return err
	}
	var results [4]roundResults
	for range a.rounds {
		for i, take := range []func() (roundResult, error){
			func() (roundResult, error) { return a.increments(ctx, many) },
			func() (roundResult, error) { return a.increments(ctx, one) },
			func() (roundResult, error) { return a.increments(ctx, direct) },
			func() (roundResult, error) { return a.puts(ctx, p) },
		} {
			result, err := take()
			if err != nil {
				return err
			}
			results[i] = append(results[i], result)
		}
	}
	for i, what := range []string{
		fmt.Sprintf("%d objects, %d connections", manyObjects, a.clients),
		fmt.Sprintf("1 object, %d connections", a.clients),
		fmt.Sprintf("1 object, %d connections to its owner", a.clients),
	} {
		addSamples(t, what, results[i], results[3], []string{">= 2.00", ">= 2.00", "-"}[i])
	}
	return nil
}

// manyIncrements spreads the requests of clients over manyObjects objects.
func manyIncrements(clients int) func(client, request int) string {
	return func(client, request int) string {
		return "/objects/Counter/many-" + strconv.Itoa((client+request*clients)%manyObjects) + "/increment"
	}
}

func addSamples(t *resultTable, what string, ours, theirs roundResults, goal string) {
	var ratios []float64
	for i := range ours {
		ratios = append(ratios, ours[i].rate/theirs[i].rate)
	}
	rate := func(t roundResult) float64 { return t.rate }
	t.add(resultRow{
		name:     "durable writes/s, " + what,
		holdfast: fmt.Sprintf("%.0f", medianOf(ours, rate)),
		other:    fmt.Sprintf("%.0f", medianOf(theirs, rate)),
		ratio:    fmt.Sprintf("%.2f", median(ratios)),
		goal:     goal,
	})
	for _, figure := range []struct {
		what  string
		field func(roundResult) time.Duration
	}{
		{"  p50 latency", func(t roundResult) time.Duration { return t.p50 }},
		{"  p99 latency", func(t roundResult) time.Duration { return t.p99 }},
		{"  CPU of the servers, per write", func(t roundResult) time.Duration { return t.serverCPU }},
		{"  CPU of the client, per write", func(t roundResult) time.Duration { return t.clientCPU }},
	} {
		t.add(durations(figure.what, medianOf(ours, figure.field), medianOf(theirs, figure.field), "-"))
	}
	unavailable := 0
	for _, t := range ours {
		unavailable += t.unavailable
	}
	if unavailable > 0 {
		t.add(resultRow{name: "  503 and 504 responses in all rounds", holdfast: strconv.Itoa(unavailable), other: "-", ratio: "-", goal: "0"})
	}
}

func durations(what string, ours, theirs time.Duration, goal string) resultRow {
	return resultRow{
		name:     what,
		holdfast: ours.Round(time.Microsecond).String(),
		other:    theirs.Round(time.Microsecond).String(),
		ratio:    fmt.Sprintf("%.2f", ours.Seconds()/theirs.Seconds()),
		goal:     goal,
	}
}

// increments measures Holdfast for one round.
func (a *etcdComparison) increments(ctx context.Context, l httpLoad) (roundResult, error) {
	before, err := usageOf(a.ours.pids()...)
	if err != nil {
		return roundResult{}, err
	}
	own, err := ownCPU()
	if err != nil {
		return roundResult{}, err
	}
	l.unavailable = maxUnavailable
	result, err := l.run(ctx, a.slice)
	if err != nil {
		return roundResult{}, err
	}
	if len(result.latencies) == 0 {
		return roundResult{}, fmt.Errorf("no write succeeded in %v", a.slice)
	}
	ownAfter, err := ownCPU()
	if err != nil {
		return roundResult{}, err
	}
	after, err := usageOf(a.ours.pids()...)
	writes := time.Duration(len(result.latencies))
	return roundResult{
		rate: result.rate, p50: quantile(result.latencies, 0.5), p99: quantile(result.latencies, 0.99),
		serverCPU: (after.cpu - before.cpu) / writes, clientCPU: (ownAfter - own) / writes,
		unavailable: result.unavailable,
	}, err
}

// puts measures etcd for one round. etcd's load generator needs a request count instead of a
// duration, so puts estimates the count from the previous round's rate.
func (a *etcdComparison) puts(ctx context.Context, p etcdLoad) (roundResult, error) {
	p.total = max(p.clients, int(a.rate*a.slice.Seconds()))
	before, err := usageOf(a.theirs.pids()...)
	if err != nil {
		return roundResult{}, err
	}
	result, err := a.theirs.put(ctx, p)
	if err != nil {
		return roundResult{}, err
	}
	a.rate = result.rate
	after, err := usageOf(a.theirs.pids()...)
	writes := time.Duration(p.total)
	return roundResult{
		rate: result.rate, p50: result.p50, p99: result.p99,
		serverCPU: (after.cpu - before.cpu) / writes, clientCPU: result.cpu / writes,
	}, err
}

// latency measures sequential writes through each node, and returns the index of the object's owner.
// The fastest node is taken to be the owner (or etcd's leader), because the others forward requests.
func (a *etcdComparison) latency(ctx context.Context, t *resultTable) (owner int, err error) {
	var ours, theirs [members]roundResults
	rate := 1.0 / time.Millisecond.Seconds() // initial guess, which determines the number of puts in etcd's first round
	for range a.rounds {
		for i := range members {
			result, err := a.increments(ctx, httpLoad{addresses: a.ours.addresses()[i : i+1], clients: 1, path: oneIncrement})
			if err != nil {
				return 0, err
			}
			ours[i] = append(ours[i], result)
			a.rate = rate
			if result, err = a.puts(ctx, etcdLoad{endpoints: a.theirs.endpoints[i : i+1], conns: 1, clients: 1, keys: 1}); err != nil {
				return 0, err
			}
			rate = result.rate
			theirs[i] = append(theirs[i], result)
		}
	}
	owner, least, most := spread(ours)
	_, theirLeast, theirMost := spread(theirs)
	t.add(durations("p50 of a write, 1 connection to its owner; etcd: to the leader", least, theirLeast, "<= 1.00"))
	t.add(durations("p50 of a write, 1 connection to another node", most, theirMost, "<= 1.00"))
	return owner, nil
}

// spread returns the index of the fastest node, and the lowest and highest p50 latency.
func spread(by [members]roundResults) (nearest int, least, most time.Duration) {
	for i, ts := range by {
		p50 := medianOf(ts, func(t roundResult) time.Duration { return t.p50 })
		if i == 0 || p50 < least {
			nearest, least = i, p50
		}
		most = max(most, p50)
	}
	return nearest, least, most
}
