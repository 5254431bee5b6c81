package health

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// selfDrainer moves the shards off an unhealthy node before the node fails. It drains at most once.
type selfDrainer struct {
	log *slog.Logger
	// drain is nil on a standalone node. Such a node keeps serving even when unhealthy.
	drain func(context.Context) error

	mu      sync.Mutex // guards the following fields
	reason  string     // empty while the node is healthy
	closed  bool
	running sync.WaitGroup
}

// trigger starts the drain in the background.
func (d *selfDrainer) trigger(reason string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reason != "" || d.closed {
		return
	}
	d.reason = reason
	if d.drain == nil {
		d.log.Error("node is unhealthy and has no peers to drain to; restart it", "reason", reason)
		return
	}
	d.log.Error("node is unhealthy and is draining itself; restart it", "reason", reason)
	d.running.Go(func() {
		if err := d.drain(context.Background()); err != nil {
			d.log.Error("self-drain did not hand over all shards", "error", err)
		}
	})
}

// cause returns the reason for the self-drain, or "" if there was none.
func (d *selfDrainer) cause() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reason
}

// close waits for a drain in progress.
func (d *selfDrainer) close() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.running.Wait()
}

const (
	memoryPollInterval = time.Second
	// selfDrainPercent is the share of the memory limit at which a node drains itself.
	selfDrainPercent = 90
	percent          = 100
)

// RuntimeMemoryLimit returns the Go runtime's memory limit (GOMEMLIMIT) in bytes, or 0 if none is
// set.
func RuntimeMemoryLimit() uint64 {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		return uint64(max(limit, 1))
	}
	return 0
}

// MemoryUsage returns the bytes used by the Go runtime, excluding memory that the last garbage
// collection found reclaimable.
func MemoryUsage() uint64 {
	names := []string{
		"/memory/classes/total:bytes", "/memory/classes/heap/released:bytes", "/memory/classes/heap/free:bytes",
		"/memory/classes/heap/unused:bytes", "/memory/classes/heap/objects:bytes", "/gc/heap/live:bytes",
	}
	samples := make([]metrics.Sample, len(names))
	for i, name := range names {
		samples[i].Name = name
	}
	metrics.Read(samples)
	value := func(i int) uint64 {
		if samples[i].Value.Kind() != metrics.KindUint64 {
			return 0
		}
		return samples[i].Value.Uint64()
	}
	objects, live := value(4), value(5)
	rest := value(0) - value(1) - value(2) - value(3) - objects
	return rest + min(objects, live)
}

// memoryWatcher reports when the process approaches its memory limit.
type memoryWatcher struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// watchMemory polls usage in the background, and calls report once if usage nears the limit.
func watchMemory(limit uint64, usage func() uint64, report func(reason string)) *memoryWatcher {
	ctx, cancel := context.WithCancel(context.Background())
	w := &memoryWatcher{cancel: cancel}
	w.running.Go(func() {
		ticker := time.NewTicker(memoryPollInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
			if used := usage(); used >= limit/percent*selfDrainPercent {
				report(fmt.Sprintf("memory usage is %d MiB of a %d MiB limit", used>>20, limit>>20))
				return
			}
		}
	})
	return w
}

func (w *memoryWatcher) close() {
	w.cancel()
	w.running.Wait()
}
