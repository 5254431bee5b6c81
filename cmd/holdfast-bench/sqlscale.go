package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

const (
	hotDatabases = 1000
	// largeSteps is the number of 4 MiB writes that grow a database past SQLite's lock-byte page at 1 GiB.
	largeSteps = 260
)

// timedStep is a step of a benchmark. run returns a note to print beside its duration.
type timedStep struct {
	what string
	run  func() (string, error)
}

// runSteps runs each step and adds a result row for it. The row includes the highest resident memory
// of any node after the step.
func (s sqlTarget) runSteps(t *resultTable, stages []timedStep) error {
	t.other = ""
	for _, stage := range stages {
		began := time.Now()
		result, err := stage.run()
		if err != nil {
			return fmt.Errorf("%s: %w", stage.what, err)
		}
		took, most := time.Since(began).Round(time.Millisecond), int64(0)
		for _, pid := range s.pids() {
			usage, err := usageOf(pid)
			if err != nil {
				return err
			}
			most = max(most, usage.residentBytes)
		}
		t.add(resultRow{name: stage.what, holdfast: fmt.Sprintf("%-10v %4d MiB  %s", took, most>>20, result)})
	}
	return nil
}

// restart kills the nodes, restarts them with their existing data, and waits until they serve clients.
func (n processCluster) restart(ctx context.Context) error {
	if err := n.stop(); err != nil {
		return err
	}
	_, err := perSecond(ctx, len(n), 0, func(i int) error {
		again, err := start(ctx, nil, n[i].cmd.Path, n[i].cmd.Args[1:]...)
		if err == nil {
			n[i] = again
		}
		return err
	})
	return err
}

// measureManyDatabases measures three nodes that hold many databases, of which few are in use.
func measureManyDatabases(ctx context.Context, o options, dir string, t *resultTable) error {
	cluster, err := startNodes(ctx, o, dir, placement.DefaultShards, "--log-level=error")
	if err != nil {
		return err
	}
	s, hot := goTarget(cluster...), min(hotDatabases, o.objects)
	each := func(method string, from, to int) func() (string, error) {
		return func() (string, error) { return "", s.each(ctx, method, o.clients, from, to) }
	}
	busy := func(method string, objects int) func() (string, error) {
		return func() (string, error) {
			result, err := s.load(method, o.clients, objects).run(ctx, time.Duration(o.rounds)*o.slice)
			return result.String(), err
		}
	}
	return errors.Join(s.runSteps(t, []timedStep{
		{fmt.Sprintf("create %d databases", o.objects/2), each("create", 0, o.objects/2)},
		{"and as many again", each("create", o.objects/2, o.objects)},
		{fmt.Sprintf("inserts into %d of them", hot), busy("insert", hot)},
		{"selects from these", busy("select", hot)},
		{"kill one node, until it serves again", func() (string, error) { return "", cluster[:1].restart(ctx) }},
		{"kill all nodes, until they serve again", func() (string, error) { return "", cluster.restart(ctx) }},
		{fmt.Sprintf("then until the %d have responded", hot), each("select", 0, hot)},
		{"selects from databases that are closed", busy("select", o.objects)},
	}), cluster.stop())
}

// measureLargeDatabase times crash recovery and the admin commands on a database of more than 1
// GiB.
func measureLargeDatabase(ctx context.Context, o options, dir string, t *resultTable) error {
	node, err := startHoldfast(ctx, o, dir)
	if err != nil {
		return err
	}
	s, file := goTarget(node), filepath.Join(dir, "large.sqlite")
	sql := func(args ...string) error {
		return runHoldfast(ctx, o, append(append([]string{"sql"}, args...), "--admin", s.processCluster[0].adminAddr)...)
	}
	cold := func(method string) func() (string, error) {
		return func() (string, error) {
			pages, err := s.growth(ctx, "holdfast_sql_pages_read_total", func() error { return s.each(ctx, method, 1, 0, 1) })
			return fmt.Sprintf("%.0f pages read", pages), err
		}
	}
	return errors.Join(s.runSteps(t, []timedStep{
		{"fill a database", func() (string, error) {
			err := s.each(ctx, "create", 1, 0, 1)
			for i := 0; i < largeSteps && err == nil; i++ {
				err = s.each(ctx, "grow", 1, 0, 1)
			}
			return "", err
		}},
		{"kill the node, until it serves again", func() (string, error) { return "", s.restart(ctx) }},
		{"the first select", cold("select")},
		{"export", func() (string, error) {
			if err := sql("export", "GoRowStore", "0", file); err != nil {
				return "", err
			}
			info, err := os.Stat(file)
			if err != nil {
				return "", err
			}
			return fmt.Sprintf("%d bytes", info.Size()), nil
		}},
		{"import in its place", func() (string, error) { return "", sql("import", "GoRowStore", "0", file, "--replace") }},
		{"the first insert", cold("insert")},
		{"check", func() (string, error) { return "", sql("check") }},
	}), s.stop())
}
