package cmd

import (
	"cmp"
	"context"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/holdfast-dev/holdfast/internal/health"
)

const (
	// gcLimitPercent sets the Go memory limit as a percentage of the container's memory limit. The
	// remainder is left for allocation bursts and kernel socket buffers.
	gcLimitPercent = 80
	percent        = 100
)

// applyMemoryLimit returns the process's memory limit in bytes, or 0 if there is none. The limit is
// GOMEMLIMIT if that is set. Otherwise it is the cgroup limit, and applyMemoryLimit sets the Go
// memory limit to gcLimitPercent of that value.
func applyMemoryLimit() uint64 {
	if limit := health.RuntimeMemoryLimit(); limit > 0 {
		return limit
	}
	limit, err := memlimit.FromCgroup()
	if err != nil || limit == 0 || limit >= math.MaxInt64/2 {
		return 0 // no cgroup, or no limit
	}
	debug.SetMemoryLimit(int64(limit / percent * gcLimitPercent))
	return limit
}

// By default, Go collects garbage whenever the heap has doubled. A busy node with a small heap would
// then collect many times per second, and each collection delays requests and ticks. gcTuner
// therefore trades a limited amount of memory for fewer collections.
const (
	gcTuneInterval = time.Second
	// minBusyRate is the allocation rate, in bytes per second, below which a node counts as idle. The
	// heartbeats of 256 shards allocate about 4 MB/s, and 100 game rooms about 8 MB/s.
	minBusyRate = 8 << 20
	// gcSpacing is the time between collections at which the tuner aims.
	gcSpacing = 10 * time.Second
	// The garbage between two collections is limited to maxGCHeadroom bytes, and to one part in
	// gcHeadroomShare of the memory limit, unless Go's default allows more.
	maxGCHeadroom   = 256 << 20
	gcHeadroomShare = 8
	// gcRateDecay is the part of the highest recent allocation rate that is remembered per interval.
	gcRateDecay = 0.9
	// gcPercentStep rounds GOGC down, because each change stops the world.
	gcPercentStep = 50
)

// gcTuner chooses GOGC from the allocation rate. An idle process keeps Go's default.
type gcTuner struct {
	allocated uint64  // bytes since the process started
	rate      float64 // bytes per second
}

// next returns GOGC for the next gcTuneInterval. base is the size to which GOGC applies: the live
// heap, stacks and globals. limit is the memory limit, or 0.
func (t *gcTuner) next(allocated, base, limit uint64) int {
	const minBase = 4 << 20 // GOGC also scales Go's minimum heap size
	t.rate = max(t.rate*gcRateDecay, float64(allocated-t.allocated)/gcTuneInterval.Seconds())
	t.allocated = allocated
	if t.rate < minBusyRate {
		return percent
	}
	headroom := min(uint64(t.rate*gcSpacing.Seconds()), maxGCHeadroom, cmp.Or(limit, math.MaxUint64)/gcHeadroomShare)
	return max(percent, int(headroom*percent/max(base, minBase))/gcPercentStep*gcPercentStep)
}

// tuneGC runs a gcTuner for the process until stop is called.
func tuneGC() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		samples := []metrics.Sample{
			{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
		}
		value := func(i int) uint64 { return samples[i].Value.Uint64() }
		ticker := time.NewTicker(gcTuneInterval)
		defer ticker.Stop()
		var tuner gcTuner
		for current := percent; ; {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
			metrics.Read(samples)
			if next := tuner.next(value(0), value(1)+value(2)+value(3), health.RuntimeMemoryLimit()); next != current {
				current = next
				debug.SetGCPercent(next)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
