package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/placement"
)

// BenchmarkPropose measures 200-byte proposals on a real disk. Each worker waits for one result
// before it proposes again. Compare the median latency of a single worker with BenchmarkSync.
func BenchmarkPropose(b *testing.B) {
	for _, shards := range []int{1, 32} {
		for _, workers := range []int{1, 64, 512} {
			b.Run(fmt.Sprintf("shards=%d/workers=%d", shards, workers), func(b *testing.B) {
				benchPropose(b, shards, workers)
			})
		}
	}
}

func benchPropose(b *testing.B, shards, workers int) {
	b.Helper()
	node, err := Open(context.Background(), Config{Dir: b.TempDir() + "/data", Name: "bench", Bootstrap: BootstrapConfig{Shards: shards}})
	if err != nil {
		b.Fatal(err)
	}
	state := batchlist.Open(b, vfs.Default, node.StateDir())
	defer state.Close(b)
	defer func() {
		if err := node.Close(); err != nil {
			b.Error(err)
		}
	}()
	if err := node.Start(context.Background(), state); err != nil {
		b.Fatal(err)
	}
	batch := make([]byte, 200)
	latencies := make([][]time.Duration, workers)
	var next, failed atomic.Int64
	var running sync.WaitGroup
	b.ReportAllocs()
	b.ResetTimer()
	for w := range workers {
		running.Go(func() {
			resp := make(chan error, 1)
			done := func(err error) { resp <- err }
			shard := placement.ShardID(w % shards)
			for next.Add(1) <= int64(b.N) {
				start := time.Now()
				number, err := node.Ownership(shard)
				if err != nil {
					failed.Add(1)
					return
				}
				node.Propose(shard, number, batch, done)
				if err := <-resp; err != nil {
					failed.Add(1)
					return
				}
				latencies[w] = append(latencies[w], time.Since(start))
			}
		})
	}
	running.Wait()
	b.StopTimer()
	if failed.Load() > 0 {
		b.Fatalf("%d workers failed", failed.Load())
	}
	all := slices.Concat(latencies...)
	slices.Sort(all)
	b.ReportMetric(float64(len(all))/b.Elapsed().Seconds(), "writes/s")
	b.ReportMetric(float64(all[len(all)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(all[len(all)*99/100].Microseconds()), "p99-µs")
}

// BenchmarkSync is the baseline: a 256-byte append and an fdatasync.
func BenchmarkSync(b *testing.B) {
	f, err := vfs.Default.Create(b.TempDir()+"/file", vfs.WriteCategoryUnspecified)
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	data := make([]byte, 256)
	var latencies []time.Duration
	for b.Loop() {
		start := time.Now()
		if _, err := f.Write(data); err != nil {
			b.Fatal(err)
		}
		if err := f.SyncData(); err != nil {
			b.Fatal(err)
		}
		latencies = append(latencies, time.Since(start))
	}
	slices.Sort(latencies)
	b.ReportMetric(float64(latencies[len(latencies)/2].Microseconds()), "p50-µs")
}

// BenchmarkStart measures a restart with logs just below the snapshot threshold.
func BenchmarkStart(b *testing.B) {
	cfg := Config{Dir: b.TempDir() + "/data", Name: "bench", FS: vfs.Default}
	n := startNode(b, cfg)
	var running sync.WaitGroup
	for shard := range placement.ShardID(n.Shards()) {
		running.Go(func() {
			for range 8192/2 - 10 {
				if err := n.write(shard,
					"a batch of about a hundred bytes, which is what a counter needs, give or take a few bytes more or less"); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	for b.Loop() {
		n.stop(b)
		n = startNode(b, cfg)
	}
	b.StopTimer()
	n.stop(b)
}

// loopbackCluster is three in-process nodes with real sockets and disks.
type loopbackCluster struct {
	b     *testing.B
	nodes []*loopbackNode
}

type loopbackNode struct {
	*testNode

	listener net.Listener
	serving  sync.WaitGroup
	dead     atomic.Bool // set by kill

	mu    sync.Mutex // guards the following field
	conns []net.Conn
}

func newLoopback(b *testing.B, shards int) *loopbackCluster {
	b.Helper()
	c := &loopbackCluster{b: b}
	var join []string
	for i := range 3 {
		n := &loopbackNode{}
		var err error
		if n.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			b.Fatal(err)
		}
		network := &Network{
			Join: join, GossipBind: "127.0.0.1:0", PeerAddr: n.listener.Addr().String(), Dial: n.dial, Handle: n.accept,
		}
		if n.testNode, err = tryStart(b,
			Config{Dir: b.TempDir(), Name: fmt.Sprint("n", i), Bootstrap: BootstrapConfig{Shards: shards}, FS: vfs.Default, Network: network}); err != nil {
			b.Fatal(err)
		}
		join = []string{c.first(n).peers.members.Self()}
	}
	c.wait()
	return c
}

func (c *loopbackCluster) first(n *loopbackNode) *loopbackNode {
	c.nodes = append(c.nodes, n)
	return c.nodes[0]
}

func (n *loopbackNode) track(conn net.Conn) net.Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conns = append(n.conns, conn)
	return conn
}

func (n *loopbackNode) dial(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", address)
	if err == nil && n.dead.Load() {
		return nil, errors.Join(errors.New("this node is dead"), conn.Close())
	}
	if err != nil {
		return nil, err
	}
	return n.track(conn), nil
}

func (n *loopbackNode) accept(take func(net.Conn)) {
	n.serving.Go(func() {
		for {
			conn, err := n.listener.Accept()
			if err != nil {
				return
			}
			take(n.track(conn))
		}
	})
}

// kill simulates a process exit by closing the listener and all connections.
func (n *loopbackNode) kill() {
	n.dead.Store(true)
	n.listener.Close()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, conn := range n.conns {
		conn.Close()
	}
}

// wait waits until every shard has three voters and its preferred owner.
func (c *loopbackCluster) wait() {
	c.b.Helper()
	var err error
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); pauseFor(50 * time.Millisecond) {
		if err = c.checkPreferredOwners(); err == nil {
			return
		}
	}
	c.b.Fatalf("shards are not on their preferred owners: %v", err)
}

func (c *loopbackCluster) checkPreferredOwners() error {
	preferred := 0
	for _, n := range c.nodes {
		t := n.Node.control.Table()
		for _, r := range n.replicas.reports(c.b.Context(), group.RebalanceRound{}) {
			voters := 0
			for _, replica := range r.Replicas {
				voters += btoi(replica.Voter)
			}
			preferred += btoi(r.Ownership > 0 && voters == placement.ReplicationFactor && t.Shards[r.Shard].Wanted[0] == n.Name())
		}
	}
	if preferred < c.nodes[0].Shards() {
		return fmt.Errorf("%d of %d", preferred, c.nodes[0].Shards())
	}
	return nil
}

// write retries a write on all nodes and returns the time of its acknowledgement.
func (c *loopbackCluster) write(ctx context.Context, shard placement.ShardID) time.Time {
	for ctx.Err() == nil {
		for _, n := range c.nodes {
			if !n.dead.Load() && n.testNode.write(shard, "x") == nil {
				return time.Now()
			}
		}
		pauseFor(time.Millisecond)
	}
	return time.Now()
}

func (c *loopbackCluster) close() {
	for _, n := range c.nodes {
		n.stop(c.b)
		n.listener.Close()
		n.serving.Wait()
	}
}

// quantiles reports p50, p99 and the maximum.
func quantiles(b *testing.B, all []time.Duration, unit string) {
	b.Helper()
	if len(all) == 0 {
		return
	}
	slices.SortFunc(all, cmp.Compare)
	at := func(req float64) float64 { return float64(all[int(req*float64(len(all)-1))].Microseconds()) / 1000 }
	b.ReportMetric(at(0.5), "p50-ms-"+unit)
	b.ReportMetric(at(0.99), "p99-ms-"+unit)
	b.ReportMetric(at(1), "max-ms-"+unit)
}

// BenchmarkFailover kills one of three nodes and measures the time until each of its shards accepts
// a write.
func BenchmarkFailover(b *testing.B) {
	var all []time.Duration
	for b.Loop() {
		c := newLoopback(b, 32)
		victim := c.nodes[1]
		var owned []placement.ShardID
		for shard := range placement.ShardID(32) {
			if _, err := victim.Ownership(shard); err == nil {
				owned = append(owned, shard)
			}
		}
		took := make([]time.Duration, len(owned))
		var writing sync.WaitGroup
		ctx, cancel := context.WithTimeout(b.Context(), 20*time.Second)
		start := time.Now()
		victim.kill()
		for i, shard := range owned {
			writing.Go(func() { took[i] = c.write(ctx, shard).Sub(start) })
		}
		writing.Wait()
		cancel()
		all = append(all, took...)
		c.close()
	}
	quantiles(b, all, "to-write")
}

// BenchmarkDrain drains a node under load and measures the slowest write of each moved shard.
func BenchmarkDrain(b *testing.B) {
	c := newLoopback(b, 32)
	defer c.close()
	var pauses []time.Duration
	for b.Loop() {
		pauses = append(pauses, c.drainUnderLoad(c.nodes[0])...)
		c.wait() // the rebalancer moves the shards back
	}
	quantiles(b, pauses, "pause")
}

func (c *loopbackCluster) drainUnderLoad(n *loopbackNode) []time.Duration {
	ctx, cancel := context.WithCancel(c.b.Context())
	slowest := make([]time.Duration, n.Shards())
	var writing sync.WaitGroup
	var draining atomic.Bool
	for shard := range placement.ShardID(n.Shards()) {
		if _, err := n.Ownership(shard); err != nil {
			continue
		}
		writing.Go(func() {
			for ctx.Err() == nil {
				start := time.Now()
				took := c.write(ctx, shard).Sub(start)
				if draining.Load() {
					slowest[shard] = max(slowest[shard], took)
				}
				pauseFor(time.Millisecond)
			}
		})
	}
	pauseFor(100 * time.Millisecond)
	draining.Store(true)
	if err := n.Drain(ctx); err != nil {
		c.b.Error(err)
	}
	pauseFor(100 * time.Millisecond)
	cancel()
	writing.Wait()
	n.rpc.draining.Store(false)
	return slices.DeleteFunc(slowest, func(d time.Duration) bool { return d == 0 })
}

// BenchmarkClusterIdle measures the CPU and memory of an idle node in a cluster of three.
func BenchmarkClusterIdle(b *testing.B) {
	for _, shards := range []int{32, 64, 256} {
		b.Run(fmt.Sprint(shards), func(b *testing.B) {
			runtime.GC()
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			c := newLoopback(b, shards)
			defer c.close()
			pauseFor(5 * time.Second)
			used := cpuTime(b)
			start := time.Now()
			for b.Loop() {
				pauseFor(time.Second)
			}
			b.ReportMetric(100*float64(cpuTime(b)-used)/float64(time.Since(start))/3, "%-of-a-core/node")
			runtime.GC()
			runtime.ReadMemStats(&after)
			b.ReportMetric(float64(after.HeapAlloc+after.StackInuse-before.HeapAlloc-before.StackInuse)/3/(1<<20), "MB/node")
		})
	}
}

// pauseFor sleeps in real time.
func pauseFor(d time.Duration) { <-time.NewTimer(d).C }

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
