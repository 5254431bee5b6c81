package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	eventBytes   = 60_000
	eventStores  = 2000
	fillClients  = 16
	fillAttempts = 10

	resizeWriters  = 32
	resizeInterval = 200 * time.Millisecond
	resizeTimeout  = time.Hour
	// overviewInterval is the time between two checks whether a resize has ended. Each check queries all nodes.
	overviewInterval = 250 * time.Millisecond
)

// measureResize fills three nodes with data and grows the cluster to four and then six nodes, while clients
// increment counters. It runs once, whatever -rounds says.
func measureResize(ctx context.Context, s *session) (err error) {
	s.warnings = new(lineCounter)
	nodes, err := s.startCluster(ctx, "--shards", "16")
	if err != nil {
		return err
	}
	if err := s.fill(ctx, nodes); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	writes := requests("increments", nodes, resizeWriters, resizeInterval, incrementPath, resizeWriters)
	if s.saturate {
		writes.interval = 0
	}
	g, err := writes.start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.stop()) }()
	retry.Sleep(ctx, 5*s.slice) // compactions that the fill has left behind
	for _, size := range []int{members, 4, 6} {
		if nodes, err = s.resize(ctx, nodes, size, g); err != nil {
			return fmt.Errorf("grow to %d nodes: %w", size, err)
		}
	}
	return nil
}

// fill appends events that do not compress to EventStore objects.
func (s *session) fill(ctx context.Context, nodes processCluster) error {
	events := s.scaled(s.dataMB * 1e6 / eventBytes)
	before, err := nodes.usage()
	if err != nil {
		return err
	}
	began := time.Now()
	err = forEach(ctx, fillClients, func(client int) error {
		random := make([]byte, base64.StdEncoding.DecodedLen(eventBytes))
		for n := client; n < events; n += fillClients {
			rand.Read(random)
			url := fmt.Sprintf("http://%s/objects/EventStore/%d/events", nodes.address(client), n%eventStores)
			body := `{"eventType":"Filled","data":"` + base64.StdEncoding.EncodeToString(random) + `"}`
			for attempt := 1; ; attempt++ { // the fill saturates the nodes, which may shed requests
				_, err := loadclient.Fetch(ctx, http.MethodPost, url, body, operationTimeout)
				if err == nil {
					break
				}
				if attempt == fillAttempts || !retry.Sleep(ctx, time.Second) {
					return err
				}
			}
		}
		return nil
	})
	took, megabytes := time.Since(began), float64(events)*eventBytes/1e6
	after, usageErr := nodes.usage()
	s.figures = append(s.figures, figure{fmt.Sprintf("fill %.0f MB", megabytes), fmt.Sprintf("%.1f MB/s, %v of CPU time per MB",
		megabytes/took.Seconds(), rounded(time.Duration(float64(after.cpu-before.cpu)/megabytes)))})
	return errors.Join(err, usageErr)
}

// resize adds nodes up to size, waits for the rebalance, and reports on that period. If there is no node to
// add, the period is five times -slice.
func (s *session) resize(ctx context.Context, old processCluster, size int, writes *generator) (processCluster, error) {
	ctx, cancel := context.WithTimeout(ctx, resizeTimeout)
	defer cancel()
	failovers, err := old.failovers(ctx)
	if err != nil {
		return nil, err
	}
	warnings, began := s.warnings.lines.Load(), time.Now()
	writes.take()
	added, err := s.join(context.WithoutCancel(ctx), old, size-len(old)) // session.close kills them
	if err != nil {
		return nil, err
	}
	nodes, peak := slices.Concat(old, added), int64(0)
	for done := false; !done; {
		if !retry.Sleep(ctx, overviewInterval) {
			return nil, context.Cause(ctx)
		}
		for _, node := range nodes {
			usage, err := processCluster{node}.usage()
			if err != nil {
				return nil, err
			}
			peak = max(peak, usage.residentBytes)
		}
		if done, err = nodes.balanced(ctx); err != nil {
			return nil, err
		}
		done = done && (len(added) > 0 || time.Since(began) >= 5*s.slice)
	}
	took, sample := time.Since(began), writes.take()
	retry.Sleep(ctx, s.slice) // nodes delete the replicas that they have given up
	failoversAfter, err := nodes.failovers(ctx)
	name := fmt.Sprintf("%d to %d nodes", len(old), size)
	s.figures = append(s.figures,
		figure{name, fmt.Sprintf("%v; %d writes, p50 %v, p99 %v, max %v", rounded(took), len(sample.latencies),
			rounded(median(sample.latencies)), rounded(quantile(sample.latencies, 0.99)), rounded(quantile(sample.latencies, 1)))},
		figure{name, fmt.Sprintf("%d failed writes, %d unplanned elections, %d warnings",
			sample.failed, failoversAfter-failovers, s.warnings.lines.Load()-warnings)},
		figure{name, fmt.Sprintf("at most %d MB of memory per node; MB on disk afterwards: %v", peak/1e6, nodes.diskMB())})
	return nodes, err
}

// join starts more nodes of a cluster, all at once.
func (s *session) join(ctx context.Context, old processCluster, count int) (processCluster, error) {
	var group sync.WaitGroup
	added, errs := make(processCluster, count), make([]error, count)
	for i := range count {
		m := s.newMember()
		m.Name, m.KeyFile = "n"+strconv.Itoa(len(old)+i+1), old[0].member.KeyFile
		group.Go(func() {
			added[i], errs[i] = s.startMember(ctx, m, nil, append(m.Flags(), "--join", old[0].member.Gossip))
		})
	}
	group.Wait()
	s.servers = append(s.servers, added...)
	return added, errors.Join(errs...)
}

// balanced reports whether all nodes are members, no shard is moving, and every node owns its shards.
func (n processCluster) balanced(ctx context.Context) (bool, error) {
	body, err := loadclient.Fetch(ctx, http.MethodGet, "http://"+n[0].adminAddr+"/api/v1/cluster", "", operationTimeout)
	if err != nil {
		return false, err
	}
	var o cluster.Overview
	if err := json.Unmarshal(body, &o); err != nil {
		return false, err
	}
	unbalanced := func(node cluster.NodeOverview) bool {
		return node.Preferred == 0 || node.Owned == nil || *node.Owned != node.Preferred
	}
	return o.State == cluster.ConditionOK && len(o.Nodes) == len(n) && len(o.Shards) == o.WantedShards &&
		!slices.ContainsFunc(o.Nodes, unbalanced), nil
}

// failovers counts the ownerships that have ended without a handover.
func (n processCluster) failovers(ctx context.Context) (count int, _ error) {
	for _, node := range n {
		metrics, err := node.scrape(ctx)
		if err != nil {
			return 0, err
		}
		count += int(metrics[metricEnded] - metrics[metricHandedOver])
	}
	return count, nil
}

// diskMB returns the size of each data directory. It skips files that vanish meanwhile.
func (n processCluster) diskMB() (sizes []int64) {
	for _, node := range n {
		var size int64
		_ = filepath.Walk(node.member.Data, func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				size += info.Size()
			}
			return nil
		})
		sizes = append(sizes, size/1e6)
	}
	return sizes
}

// lineCounter counts lines on their way to standard error.
type lineCounter struct{ lines atomic.Int64 }

func (c *lineCounter) Write(data []byte) (int, error) {
	c.lines.Add(int64(bytes.Count(data, []byte("\n"))))
	return os.Stderr.Write(data)
}
