package holdfast

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

const (
	memoryLook = time.Second
	// memoryDrain is the part of the memory limit, in percent, beyond which a node drains itself.
	memoryDrain = 90
	percent     = 100
)

// runtimeLimit returns how many bytes the process may take as Go's runtime was told, by
// GOMEMLIMIT or otherwise. 0: it was not told.
func runtimeLimit() uint64 {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		return uint64(max(limit, 1))
	}
	return 0
}

// memoryUse returns the bytes that the process needs: without what the garbage
// collector could give back, as far as it found that when it last looked.
func memoryUse() uint64 {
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

// HeapLimit returns how many bytes the heaps of interpreters may take on this node: half of [Limits.MemoryBytes].
func (n *Node) HeapLimit() int64 { return n.ledger.Limit() / 2 }

// AddHeapBytes notes that an interpreter has taken so many bytes outside of Go's heap, or has given them back. They count
// against [Limits.MemoryBytes] and [Limits.ProcessBytes].
func (n *Node) AddHeapBytes(bytes int64) { n.ledger.Add(membudget.Heaps, bytes) }

// memoryUse returns the bytes that the process needs, with the heaps of interpreters.
func (n *Node) memoryUse() uint64 {
	return memoryUse() + uint64(max(0, n.ledger.Held(membudget.Heaps)))
}

// memoryWatch tells when the process comes near its memory limit.
type memoryWatch struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// watchMemory looks until close, or until it has told.
func watchMemory(limit uint64, use func() uint64, tell func(reason string)) *memoryWatch {
	ctx, cancel := context.WithCancel(context.Background())
	w := &memoryWatch{cancel: cancel}
	w.running.Go(func() {
		ticker := time.NewTicker(memoryLook)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
			if used := use(); used >= limit/percent*memoryDrain {
				tell(fmt.Sprintf("%d of the %d MiB that the process may take are in use", used>>20, limit>>20))
				return
			}
		}
	})
	return w
}

func (w *memoryWatch) close() {
	w.cancel()
	w.running.Wait()
}
