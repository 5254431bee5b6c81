package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

const (
	openDatabases     = 400    // few enough that a node keeps all of them open
	idleDatabases     = 10_000 // so many that a node must close most of them
	endlessStatements = 48
)

type throughputTest struct {
	name string
	run  func() (perSecond float64, err error)
}

func (s sqlTarget) rateTest(ctx context.Context, o options, name, method string) throughputTest {
	return throughputTest{name, func() (float64, error) {
		result, err := s.load(method, o.clients, o.clients).run(ctx, o.slice)
		return result.rate, err
	}}
}

// compareRates runs the tests in alternation and compares the first with each of the others.
func compareRates(o options, t *resultTable, goal string, all ...throughputTest) error {
	rates := make([][]float64, len(all))
	for range o.rounds {
		for i, c := range all {
			rate, err := c.run()
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			rates[i] = append(rates[i], rate)
		}
	}
	for i, other := range all[1:] {
		t.add(ratioRow(all[0].name+"; other: "+other.name, median(rates[0]), median(rates[i+1]), goal))
	}
	return nil
}

// measureSQL compares SQL storage with key-value storage, workerd and in-process SQLite, all on the
// same disk.
func measureSQL(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	t.other = "other"
	servers, err := startSQLServers(ctx, o, dir)
	plain, openErr := openPlain(dir, o.clients)
	defer func() { err = errors.Join(err, servers.stop(), plain.close()) }()
	if err := errors.Join(err, openErr); err != nil {
		return err
	}
	inGo, inJS, workerd := goTarget(servers[0]), sqlTarget{servers[1:2], "/"}, sqlTarget{servers[2:], "/"}
	var open [3]float64
	for i, s := range []sqlTarget{inGo, inJS, workerd} {
		if open[i], err = s.bytesEach(ctx, "create", o.clients, openDatabases); err != nil {
			return err
		}
	}
	t.add(ratioRow("resident bytes per open database, Go; other: workerd", open[0], open[2], ""))
	t.add(ratioRow("resident bytes per open database, JavaScript; other: workerd", open[1], open[2], ""))
	for _, m := range []struct {
		sql, keys string
		plain     func(int) error
	}{{"insert", "put", plain.insert}, {"select", "get", plain.find}} {
		files := throughputTest{"plain SQLite, WAL, synchronous=FULL, no HTTP", func() (float64, error) {
			return perSecond(ctx, o.clients, o.slice, m.plain)
		}}
		err := errors.Join(
			compareRates(o, t, "", inGo.rateTest(ctx, o, m.sql+"s/s, Go", m.sql), inGo.rateTest(ctx, o, m.keys+"s of a key", m.keys), files),
			compareRates(o, t, "", inJS.rateTest(ctx, o, m.sql+"s/s, JavaScript", m.sql), workerd.rateTest(ctx, o, "workerd", m.sql)))
		if err != nil {
			return err
		}
	}
	return nil
}

// measureIdleSQL measures the memory of an active object whose database connection was evicted.
func measureIdleSQL(ctx context.Context, o options, dir string, t *resultTable) error {
	node, err := startHoldfastEnv(ctx, []string{"GOGC=20"}, o, dir, "--idle-timeout=1h")
	if err != nil {
		return err
	}
	idle, err := goTarget(node).bytesEach(ctx, "open", idleDatabases/2, idleDatabases)
	if err == nil {
		t.add(resultRow{name: "resident bytes per idle object with its database closed", holdfast: fmt.Sprintf("%.0f", idle)})
	}
	return errors.Join(err, node.kill())
}

// bytesEach calls method on the given number of objects and returns the growth in resident memory
// per object. Before measuring, it warms up the server with other objects; warm is their number.
func (s sqlTarget) bytesEach(ctx context.Context, method string, warm, objects int) (float64, error) {
	const clients = 8
	err := s.each(ctx, method, clients, 0, warm)
	before, usageErr := usageOf(s.pids()...)
	if err := errors.Join(err, usageErr); err != nil {
		return 0, err
	}
	err = s.each(ctx, method, clients, warm, warm+objects)
	after, usageErr := usageOf(s.pids()...)
	return float64(after.residentBytes-before.residentBytes) / float64(objects), errors.Join(err, usageErr)
}

// measureClusterSQL compares SQL with key-value storage on three nodes.
func measureClusterSQL(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	cluster, err := startNodes(ctx, o, dir, placement.DefaultShards, "--log-level=error")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.stop()) }()
	s := goTarget(cluster...)
	if err := s.each(ctx, "create", o.clients, 0, o.clients); err != nil {
		return err
	}
	err = compareRates(o, t, ">= 0.5", s.rateTest(ctx, o, "inserts/s, three nodes", "insert"), s.rateTest(ctx, o, "puts of a key", "put"))
	if err != nil {
		return err
	}
	var logged [2]float64
	for i, method := range []string{"insert", "put"} {
		var result loadResult
		bytes, err := s.growth(ctx, metricWritten, func() (err error) {
			result, err = s.load(method, o.clients, o.clients).run(ctx, o.slice)
			return err
		})
		if err != nil {
			return err
		}
		logged[i] = bytes / members / float64(len(result.latencies))
	}
	t.add(ratioRow("bytes in a node's log per row of 100 bytes; other: per key", logged[0], logged[1], "<= 400"))
	return measureEndlessSQL(ctx, o, s, t)
}

// measureEndlessSQL measures how much other objects slow down while SQL statements run until they time out.
func measureEndlessSQL(ctx context.Context, o options, s sqlTarget, t *resultTable) error {
	const clients, length = 8, 8 * time.Second
	var beside loadResult
	lost, err := s.growth(ctx, metricLosses, func() (err error) {
		ended := make(chan error)
		go func() { ended <- s.each(ctx, "endless", endlessStatements, o.clients, o.clients+endlessStatements) }()
		beside, err = s.load("insert", clients, o.clients).run(ctx, length)
		return errors.Join(err, <-ended)
	})
	if err != nil {
		return err
	}
	t.add(resultRow{name: fmt.Sprintf("inserts beside %d endless statements", endlessStatements), holdfast: beside.String()})
	t.add(resultRow{name: "leaderships lost meanwhile", holdfast: fmt.Sprint(lost), goal: "0"})
	return nil
}

// String formats the request rate and latencies.
func (o loadResult) String() string {
	const precision = 100 * time.Microsecond
	return fmt.Sprintf("%.0f/s, p50 %v, p99 %v, %d unavailable",
		o.rate, median(o.latencies).Round(precision), quantile(o.latencies, 0.99).Round(precision), o.unavailable)
}
