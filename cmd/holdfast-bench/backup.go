package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	// memoryPoll is how often a node's memory is sampled during a backup.
	memoryPoll = 20 * time.Millisecond
	// continuousObjects is the number of objects that are written to measure continuous backup.
	continuousObjects = 1000
)

// measureBackupOfObjects measures a backup and a restore of many small objects.
func measureBackupOfObjects(ctx context.Context, o options, dir string, t *resultTable) error {
	return measureBackup(ctx, o, dir, t, fmt.Sprint(o.objects, " objects"), func(s sqlTarget) error {
		return s.each(ctx, "put", 8*o.clients, 0, o.objects)
	})
}

// measureBackupOfDatabase measures a backup and a restore of one database of more than 1 GiB.
func measureBackupOfDatabase(ctx context.Context, o options, dir string, t *resultTable) error {
	return measureBackup(ctx, o, dir, t, "1 GiB database", func(s sqlTarget) error {
		err := s.each(ctx, "create", 1, 0, 1)
		for i := 0; i < largeSteps && err == nil; i++ {
			err = s.each(ctx, "grow", 1, 0, 1)
		}
		return err
	})
}

// measureBackup compares a backup of a running node, and a restore with another shard count, with
// archiving the node's data directory.
func measureBackup(ctx context.Context, o options, dir string, t *resultTable, name string, fill func(sqlTarget) error) error {
	data := filepath.Join(cmp.Or(o.keep, dir), name)
	if err := fillOnce(ctx, o, dir, data, fill); err != nil {
		return err
	}
	archive, backups, restored := filepath.Join(dir, "data.tar.zst"), filepath.Join(dir, "backups"), filepath.Join(dir, "restored")
	var tars, creates, restores []time.Duration
	var createBytes, restoreBytes int64
	for range o.rounds {
		took, _, err := timeCommand(exec.CommandContext(ctx, "sh", "-c", `tar -cf - -C "$1" . | zstd -q -o "$2"`, "sh", data, archive))
		if err := errors.Join(err, os.Remove(archive)); err != nil {
			return err
		}
		tars = append(tars, took)
		took, memory, err := timeBackup(ctx, o, dir, data, backups)
		if err != nil {
			return err
		}
		creates, createBytes = append(creates, took), max(createBytes, memory)
		took, memory, err = timeCommand(exec.CommandContext(ctx, o.holdfast, "restore", "cluster", backups, "--data", restored, "--name", "n1",
			"--shards", "64"))
		if err := errors.Join(err, os.RemoveAll(backups), os.RemoveAll(restored)); err != nil {
			return err
		}
		restores, restoreBytes = append(restores, took), max(restoreBytes, memory)
	}
	t.other = "baseline"
	t.add(durations(name+": backup against tar | zstd", median(creates), median(tars), "≤ 3"))
	t.add(durations(name+": restore against tar | zstd", median(restores), median(tars), "≤ 3"))
	t.add(resultRow{name: name + ": extra memory of a backup", holdfast: fmt.Sprint(createBytes>>20, " MiB"), goal: "< 256 MiB"})
	t.add(resultRow{name: name + ": memory of a restore", holdfast: fmt.Sprint(restoreBytes>>20, " MiB"), goal: "< 256 MiB"})
	return nil
}

// fillOnce creates a data directory unless an earlier run has kept it.
func fillOnce(ctx context.Context, o options, dir, data string, fill func(sqlTarget) error) error {
	if _, err := os.Stat(data); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	partial := data + ".partial"
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	node, err := startHoldfast(ctx, o, dir, "--data", partial, "--idle-timeout=1s")
	if err != nil {
		return err
	}
	if err := errors.Join(fill(goTarget(node)), node.stop()); err != nil {
		return err
	}
	return os.Rename(partial, data)
}

// timeCommand returns a command's duration and its peak resident memory in bytes. It needs Linux.
func timeCommand(cmd *exec.Cmd) (time.Duration, int64, error) {
	began := time.Now()
	if output, err := cmd.CombinedOutput(); err != nil {
		return 0, 0, fmt.Errorf("%q: %w\n%s", cmd.Args, err, output)
	}
	usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage)
	if !ok {
		return 0, 0, errors.New("the system does not report the memory of a process")
	}
	return time.Since(began), usage.Maxrss << 10, nil
}

// timeBackup starts a node and backs it up. The memory is that of the command plus the node's growth.
func timeBackup(ctx context.Context, o options, dir, data, location string) (took time.Duration, memory int64, err error) {
	node, err := startHoldfast(ctx, o, dir, "--data", data)
	if err != nil {
		return 0, 0, err
	}
	idle, err := usageOf(node.cmd.Process.Pid)
	if err != nil {
		return 0, 0, errors.Join(err, node.stop())
	}
	polling, stop := context.WithCancel(ctx)
	var poller sync.WaitGroup
	peak := idle.residentBytes
	poller.Go(func() {
		for retry.Sleep(polling, memoryPoll) {
			now, _ := usageOf(node.cmd.Process.Pid) // if the node has exited, the backup fails
			peak = max(peak, now.residentBytes)
		}
	})
	took, memory, err = timeCommand(exec.CommandContext(ctx, o.holdfast, "backup", "create", location, "--admin", node.adminAddr))
	stop()
	poller.Wait()
	return took, memory + peak - idle.residentBytes, errors.Join(err, node.stop())
}

// measureContinuousBackup compares the write throughput of two clusters, one of which backs up to a
// directory with the default RPO. They take turns, so that noise affects both.
func measureContinuousBackup(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	location := filepath.Join(dir, "continuous")
	if err := os.Mkdir(location, 0o700); err != nil {
		return err
	}
	var clusters [2]processCluster
	defer func() { err = errors.Join(err, clusters[0].stop(), clusters[1].stop()) }()
	for i, flags := range [][]string{{"--backup-to", location}, nil} {
		own, err := os.MkdirTemp(dir, "cluster-")
		if err != nil {
			return err
		}
		if clusters[i], err = startNodes(ctx, o, own, 0, flags...); err != nil {
			return err
		}
	}
	var rates [2][]float64
	var ratios []float64
	for round := -1; round < o.rounds; round++ { // round -1 warms up
		for i, nodes := range clusters {
			result, err := goTarget(nodes...).load("put", 4*o.clients, continuousObjects).run(ctx, o.slice)
			if err != nil {
				return err
			}
			if round >= 0 {
				rates[i] = append(rates[i], result.rate)
			}
		}
		if round >= 0 {
			ratios = append(ratios, rates[0][round]/rates[1][round])
		}
	}
	for _, metric := range []string{"holdfast_backup_gaps_total", "holdfast_backup_failures_total"} {
		if n, err := clusters[0].sum(ctx, metric); err != nil || n > 0 {
			return errors.Join(fmt.Errorf("the backup did not keep up: %s is %v", metric, n), err)
		}
	}
	t.other = "baseline"
	t.add(resultRow{
		name: "writes/s with continuous backup against none", holdfast: fmt.Sprintf("%.0f", median(rates[0])),
		other: fmt.Sprintf("%.0f", median(rates[1])), ratio: fmt.Sprintf("%.2f", median(ratios)), goal: "> 0.9",
	})
	return nil
}
