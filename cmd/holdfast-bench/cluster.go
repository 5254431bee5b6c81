package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	members = 3
	// settleTimeout limits the wait for a cluster to balance its shards.
	settleTimeout = 2 * time.Minute
)

const (
	metricShards     = "holdfast_shards"
	metricOwned      = "holdfast_shards_owned"
	metricEnded      = "holdfast_ownerships_ended_total"
	metricHandedOver = metricEnded + `{cause="handed_over"}`
)

type processCluster []*process

// startCluster starts three nodes with new data directories, and waits until they have balanced their shards.
func (s *session) startCluster(ctx context.Context, flags ...string) (processCluster, error) {
	key := filepath.Join(s.dir, "cluster.key")
	if err := localnode.EnsureKey(key); err != nil {
		return nil, fmt.Errorf("cluster key: %w", err)
	}
	var all [members]localnode.Member
	var seeds []string
	for i := range all {
		all[i] = s.newMember()
		all[i].Name, all[i].KeyFile = "n"+strconv.Itoa(i+1), key
		seeds = append(seeds, all[i].Gossip)
	}
	flags = append([]string{"--join", strings.Join(seeds, ","), "--bootstrap-expect", strconv.Itoa(members)}, flags...)
	var group sync.WaitGroup
	nodes, errs := make(processCluster, members), make([]error, members)
	running, abort := context.WithCancel(ctx) // ends with ctx unless a node fails to start
	start := func(i int) {
		if nodes[i], errs[i] = s.startMember(running, all[i], nil, slices.Concat(all[i].Flags(), flags)); errs[i] != nil {
			abort() // the others would wait for this node forever
		}
	}
	for i := range members {
		group.Go(func() { start(i) }) // concurrently, because no node is ready until it has found its peers
	}
	group.Wait()
	s.servers = append(s.servers, nodes...)
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return nodes, nodes.waitSettled(ctx)
}

// waitSettled waits until every shard has an owner, every node owns at least half of its share, and
// the shares have not changed for a second.
func (n processCluster) waitSettled(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	var last []int
	var since time.Time
	for {
		var owned []int
		shards, total := 0, 0
		for _, node := range n {
			metrics, err := node.scrape(ctx)
			if err != nil {
				return fmt.Errorf("the nodes own %v shards: %w", last, err)
			}
			owned = append(owned, int(metrics[metricOwned]))
			shards, total = int(metrics[metricShards]), total+int(metrics[metricOwned])
		}
		if !slices.Equal(owned, last) {
			last, since = owned, time.Now()
		}
		if total == shards && slices.Min(owned) >= shards/len(n)/2 && time.Since(since) > time.Second {
			return nil
		}
		if !retry.Sleep(ctx, pollInterval) {
			return fmt.Errorf("the nodes own %v of %d shards: %w", owned, shards, context.Cause(ctx))
		}
	}
}

// address returns the address for a client, such that clients are spread evenly.
func (n processCluster) address(client int) string { return n[client%len(n)].httpAddr }

type resourceUsage struct {
	cpu           time.Duration
	residentBytes int64
}

// usage returns the total CPU time and the current resident memory of the processes.
func (n processCluster) usage() (sum resourceUsage, _ error) {
	for _, p := range n {
		proc, err := procfs.NewProc(p.run.Cmd.Process.Pid)
		if err != nil {
			return sum, err
		}
		stat, statErr := proc.Stat()
		status, err := proc.NewStatus()
		if err := errors.Join(statErr, err); err != nil {
			return sum, err
		}
		sum.cpu += p.earlier + time.Duration(stat.CPUTime()*float64(time.Second))
		sum.residentBytes += int64(status.VmRSS)
	}
	return sum, nil
}

func (n processCluster) kill() error {
	var errs []error
	for _, node := range n {
		errs = append(errs, node.run.Kill())
	}
	return errors.Join(errs...)
}
