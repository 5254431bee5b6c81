package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// formTimeout limits the wait for a new cluster to balance its shards.
const formTimeout = 2 * time.Minute

const (
	metricShards  = "holdfast_shards"
	metricOwned   = "holdfast_shards_owned"
	metricWritten = "holdfast_log_written_bytes_total"
)

type processCluster []*process

// startNodes starts a cluster with new data directories under dir and waits until it has settled.
// If shards is 0, the nodes use their default.
func startNodes(ctx context.Context, o options, dir string, shards int, flags ...string) (processCluster, error) {
	key := filepath.Join(dir, "cluster-key")
	if err := os.WriteFile(key, []byte(rand.Text()+rand.Text()), 0o600); err != nil {
		return nil, fmt.Errorf("cluster key: %w", err)
	}
	addresses, err := freeAddresses(ctx, 2*members)
	if err != nil {
		return nil, err
	}
	internal, gossip := addresses[:members], addresses[members:]
	if shards > 0 {
		flags = append([]string{"--shards", strconv.Itoa(shards)}, flags...)
	}
	var (
		group   sync.WaitGroup
		started [members]*process
		errs    [members]error
	)
	running, abort := context.WithCancel(ctx) // ends with ctx unless a node fails to start
	startMember := func(i int) {
		started[i], errs[i] = startHoldfast(running, o, dir, append([]string{
			"--name", "n" + strconv.Itoa(i+1),
			"--peer-addr", internal[i], "--gossip", gossip[i], "--join", strings.Join(gossip, ","),
			"--bootstrap-expect", strconv.Itoa(members), "--cluster-key-file", key,
		}, flags...)...)
		if errs[i] != nil {
			abort() // the others would wait for this node forever
		}
	}
	for i := range members {
		group.Go(func() { startMember(i) }) // concurrently, because no node is ready until it has found its peers
	}
	group.Wait()
	up := processCluster(slices.DeleteFunc(started[:], func(p *process) bool { return p == nil }))
	if err := errors.Join(errs[:]...); err != nil {
		return nil, errors.Join(err, up.stop())
	}
	if err := up.waitSettled(ctx, o.quiet); err != nil {
		return nil, errors.Join(err, up.stop())
	}
	return up, nil
}

// waitSettled waits until every shard has an owner and every node owns a shard. Ownership and the
// Raft logs must then stay unchanged for the quiet period.
func (n processCluster) waitSettled(ctx context.Context, quiet time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	var last string
	var since time.Time
	for {
		shards, owned, state, shared := 0, 0, "", true
		for _, node := range n {
			metrics, err := node.scrape(ctx)
			if err != nil {
				return err
			}
			shards = int(metrics[metricShards])
			owned += int(metrics[metricOwned])
			shared = shared && metrics[metricOwned] > 0
			state += fmt.Sprintf("%v shards, %v bytes; ", metrics[metricOwned], metrics[metricWritten])
		}
		if state != last {
			last, since = state, time.Now()
		}
		if owned == shards && shared && time.Since(since) > quiet {
			return nil
		}
		if !retry.Sleep(ctx, scrapePause) {
			return fmt.Errorf("the cluster did not settle: %s%w", last, context.Cause(ctx))
		}
	}
}

func (n processCluster) pids() []int {
	var pids []int
	for _, node := range n {
		pids = append(pids, node.cmd.Process.Pid)
	}
	return pids
}

func (n processCluster) addresses() []string {
	var addresses []string
	for _, node := range n {
		addresses = append(addresses, node.httpAddr)
	}
	return addresses
}

// metric returns the value of a metric on each node.
func (n processCluster) metric(ctx context.Context, name string) (values []float64, err error) {
	for _, node := range n {
		metrics, err := node.scrape(ctx)
		if err != nil {
			return nil, err
		}
		value, ok := metrics[name]
		if !ok {
			return nil, fmt.Errorf("the node has no metric %s", name)
		}
		values = append(values, value)
	}
	return values, nil
}

func (n processCluster) sum(ctx context.Context, name string) (total float64, err error) {
	values, err := n.metric(ctx, name)
	for _, value := range values {
		total += value
	}
	return total, err
}

// checkReplicated verifies that writes were replicated: each node's log must have grown by about
// the same amount.
func (n processCluster) checkReplicated(ctx context.Context, before []float64) error {
	after, err := n.metric(ctx, metricWritten)
	if err != nil {
		return err
	}
	taken := make([]float64, len(after))
	for i := range after {
		taken[i] = after[i] - before[i]
	}
	if least, most := slices.Min(taken), slices.Max(taken); least <= 0 || least < 0.9*most {
		return fmt.Errorf("the nodes' logs grew by %.0f bytes: not every write was replicated", taken)
	}
	return nil
}

func (n processCluster) stop() error {
	var errs []error
	for _, node := range n {
		errs = append(errs, node.kill())
	}
	return errors.Join(errs...)
}

// freeAddresses returns loopback addresses that are free for TCP and UDP. Cluster members need each
// other's addresses before they start, so they cannot use port 0. The ports are not reserved. They are
// below the ephemeral range, so that the kernel assigns none to another socket while its member is down.
func freeAddresses(ctx context.Context, count int) (addresses []string, err error) {
	const lowestPort, ports = 10_000, 20_000
	var listen net.ListenConfig
	var open []interface{ Close() error }
	defer func() {
		for _, o := range open {
			err = errors.Join(err, o.Close())
		}
	}()
	for tries := 0; len(addresses) < count; tries++ {
		if tries == 10*count {
			return nil, errors.New("find free ports: too many are taken")
		}
		address := "127.0.0.1:" + strconv.Itoa(lowestPort+mathrand.IntN(ports))
		stream, err := listen.Listen(ctx, "tcp", address)
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("find free ports: %w", err)
		}
		open = append(open, stream)
		packets, err := listen.ListenPacket(ctx, "udp", address)
		if err != nil {
			continue // the UDP port is in use
		}
		open = append(open, packets)
		addresses = append(addresses, address)
	}
	return addresses, nil
}
