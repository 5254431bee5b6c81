package host

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// runnerLabel is the profiler label that tells the goroutines of events apart.
	runnerLabel = "holdfast_runner"
	// reportGap is the minimum time between goroutine profiles.
	reportGap      = time.Second
	maxReportBytes = 16 << 10
	// maxStuck is the number of stuck handlers at which the node reports itself unhealthy. Only a
	// restart frees their goroutines.
	maxStuck = 8
)

// eventRunner is the profiler label of a goroutine that runs events. Runners are pooled to avoid
// allocations.
type eventRunner struct {
	number uint64
	labels context.Context //nolint:containedctx // it is what the profiler takes labels from
}

// runnerPool labels the goroutines that run events, finds their stacks, and counts the stuck ones.
type runnerPool struct {
	began       time.Time           // origin of the monotonic clock
	onUnhealthy func(reason string) // may be nil

	count    atomic.Uint64
	pool     sync.Pool // *eventRunner
	stuck    atomic.Int64
	reported atomic.Bool

	mu   sync.Mutex // guards last; held while profiling
	last time.Time
}

func (rs *runnerPool) get() *eventRunner {
	if r, ok := rs.pool.Get().(*eventRunner); ok {
		return r
	}
	n := rs.count.Add(1)
	return &eventRunner{number: n, labels: pprof.WithLabels(context.Background(), pprof.Labels(runnerLabel, strconv.FormatUint(n, 10)))}
}

func (rs *runnerPool) put(r *eventRunner) { rs.pool.Put(r) }

// now returns the monotonic time since the host started.
func (rs *runnerPool) now() time.Duration { return time.Since(rs.began) }

// abandon counts a handler that ran into its time limit and has not returned.
func (rs *runnerPool) abandon() {
	if rs.stuck.Add(1) >= maxStuck && rs.reported.CompareAndSwap(false, true) && rs.onUnhealthy != nil {
		rs.onUnhealthy(fmt.Sprintf("%d handlers timed out and have not returned", maxStuck))
	}
}

// returned undoes abandon when the handler finally returns.
func (rs *runnerPool) returned() { rs.stuck.Add(-1) }

// stack returns the stack of the runner's goroutine, or the reason why it is unavailable.
func (rs *runnerPool) stack(r *eventRunner) string {
	if r == nil {
		return "unavailable: the event has not started"
	}
	if !rs.mu.TryLock() {
		return "omitted: another report is in progress"
	}
	defer rs.mu.Unlock()
	now := time.Now()
	if now.Sub(rs.last) < reportGap {
		return "omitted: too many reports"
	}
	rs.last = now
	var all bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&all, 1); err != nil {
		return "unavailable: " + err.Error()
	}
	return extractStack(all.String(), r.number)
}

// extractStack finds a runner's stack in a goroutine profile. It skips goroutines that the object
// started, which inherit the label.
func extractStack(profile string, runner uint64) string {
	label := strconv.Quote(runnerLabel) + ":" + strconv.Quote(strconv.FormatUint(runner, 10))
	for entry := range strings.SplitSeq(profile, "\n\n") {
		if !strings.Contains(entry, label) || !strings.Contains(entry, "(*event).run+") {
			continue
		}
		var stack strings.Builder
		for line := range strings.Lines(entry) {
			// "#	0x4a2b3c	pkg.function+0x12	file.go:34"
			_, frame, ok := strings.Cut(strings.TrimPrefix(line, "#\t"), "\t")
			if !ok || !strings.HasPrefix(line, "#\t0x") || stack.Len()+len(frame) > maxReportBytes {
				continue
			}
			stack.WriteString(strings.Join(strings.Fields(frame), " ") + "\n")
		}
		return stack.String()
	}
	return "not found: the handler has just returned"
}
