package raftnet

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// tcpCluster is a set of in-process nodes connected over loopback.
type tcpCluster struct {
	b         *testing.B
	listeners []net.Listener
	accepting sync.WaitGroup
	muxes     []*Mux
	groups    [][]*muxReplica // by node
}

func newTCPCluster(b *testing.B, groups int) *tcpCluster {
	b.Helper()
	c := &tcpCluster{b: b}
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		c.listeners = append(c.listeners, l)
	}
	for i := range 3 {
		m := New(Config{
			Node: fmt.Sprint("n", i), Directory: replica.DirectoryID{byte(i + 1)}, Timeout: raftlib.DefaultHeartbeatTimeout,
			Log: slog.New(slog.DiscardHandler), Dial: c.dial,
		})
		c.muxes, c.groups = append(c.muxes, m), append(c.groups, nil)
		c.accepting.Go(func() {
			for {
				conn, err := c.listeners[i].Accept()
				if err != nil {
					return
				}
				m.Serve(conn)
			}
		})
	}
	for g := range groups {
		c.open(g)
	}
	return c
}

func (c *tcpCluster) dial(ctx context.Context, node string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", c.listeners[int(node[1]-'0')].Addr().String())
}

// open bootstraps and starts the three replicas of a group.
func (c *tcpCluster) open(g int) {
	c.b.Helper()
	var all raft.Configuration
	for i, m := range c.muxes {
		id := replica.ID{Node: m.cfg.Node, Directory: m.cfg.Directory, Number: uint64(3*g + i + 1)}
		all.Servers = append(all.Servers, id.Configuration().Servers...)
	}
	for i, m := range c.muxes {
		r := &muxReplica{id: all.Servers[i].ID, store: raft.NewInmemStore(), snaps: raft.NewInmemSnapshotStore()}
		target, err := m.Open(wire.ShardGroup(placement.ShardID(g)), uint64(3*g+i+1))
		if err != nil {
			c.b.Fatal(err)
		}
		r.transport = target
		conf := muxRaftConfig(r.id)
		if err := raft.BootstrapCluster(conf, r.store, r.store, r.snaps, target, all); err != nil {
			c.b.Fatal(err)
		}
		if r.raft, err = raft.NewRaft(conf, &discardFSM{}, r.store, r.store, r.snaps, target); err != nil {
			c.b.Fatal(err)
		}
		target.Attach(r.raft)
		c.groups[i] = append(c.groups[i], r)
	}
}

// discardFSM applies nothing.
type discardFSM struct{ listFSM }

func (*discardFSM) Apply(*raft.Log) any { return nil }

// leader returns the group's leader.
func (c *tcpCluster) leader(g int) *raft.Raft {
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		for i := range c.groups {
			if r := c.groups[i][g].raft; r.State() == raft.Leader {
				return r
			}
		}
		pauseFor(10 * time.Millisecond)
	}
	c.b.Fatalf("group %d has no leader after 30 s", g)
	return nil
}

// spread gives each node the same number of leaders.
func (c *tcpCluster) spread() {
	for g := range c.groups[0] {
		want := c.groups[g%3][g]
		for r := c.leader(g); want.raft.State() != raft.Leader; r = c.leader(g) {
			if err := r.LeadershipTransferToServer(want.id, want.transport.LocalAddr()).Error(); err != nil {
				pauseFor(10 * time.Millisecond)
			}
		}
	}
}

func (c *tcpCluster) close() {
	for i := range c.muxes {
		for _, r := range c.groups[i] {
			if err := r.raft.Shutdown().Error(); err != nil {
				c.b.Error(err)
			}
		}
	}
	for i := range c.muxes {
		c.listeners[i].Close()
		if err := c.muxes[i].Close(); err != nil {
			c.b.Error(err)
		}
	}
	c.accepting.Wait()
}

// pauseFor waits in real time.
func pauseFor(d time.Duration) { <-time.NewTimer(d).C }

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkMuxIdle measures the CPU, memory and goroutines that idle three-replica groups use on
// each node. Each benchmark iteration idles for one second.
func BenchmarkMuxIdle(b *testing.B) {
	for _, groups := range []int{16, 64, 256} {
		b.Run(fmt.Sprint(groups), func(b *testing.B) {
			c := newTCPCluster(b, groups)
			defer c.close()
			c.spread()
			pauseFor(3 * time.Second)
			runtime.GC()
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			used, start := cpuTime(b), time.Now()
			for b.Loop() {
				pauseFor(time.Second)
			}
			share := float64(cpuTime(b)-used) / float64(time.Since(start)) / 3
			b.ReportMetric(100*share, "%core/node")
			b.ReportMetric(float64(memory.HeapInuse+memory.StackInuse)/3/(1<<20), "MB/node")
			b.ReportMetric(float64(runtime.NumGoroutine())/3, "goroutines/node")
		})
	}
}

// BenchmarkMuxCommit commits 250-byte entries in 16 groups. The logs are in memory, so it measures
// only the transport and Raft.
func BenchmarkMuxCommit(b *testing.B) {
	const groups = 16
	c := newTCPCluster(b, groups)
	defer c.close()
	c.spread()
	data := make([]byte, 250)
	var next atomic.Int64
	b.SetParallelism(256)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		g := int(next.Add(1)) % groups
		leader := c.leader(g)
		for pb.Next() {
			if err := leader.Apply(data, 0).Error(); err != nil {
				b.Error(err)
				return
			}
		}
	})
}
