package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/placement"
)

// BenchmarkPropose measures closed-loop 200-byte proposals on a real disk. Compare the p50 of one
// worker with BenchmarkSync.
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
	node, err := Open(context.Background(), Config{Dir: b.TempDir() + "/data", Name: "bench", New: NewCluster{Shards: shards}})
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
