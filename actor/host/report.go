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
	// reportGap is the least time between two looks at all goroutines of the process.
	reportGap      = time.Second
	maxReportBytes = 16 << 10
	// maxStuck is how many handlers that do not end a node bears. Their goroutines,
	// and what those hold, stay until the process ends.
	maxStuck = 8
)

// runner names a goroutine that runs events. They are used again and again, so
// that an ordinary event pays for no name.
type runner struct {
	number uint64
	labels context.Context //nolint:containedctx // it is what the profiler takes labels from
}

// runners are the goroutines that run events. It gives them names, finds their stacks, has the
// clock by which handlers are timed, and tells once when too many of them do not end.
type runners struct {
	began  time.Time           // of the clock
	ailing func(reason string) // may be nil

	count atomic.Uint64
	pool  sync.Pool // *runner
	stuck atomic.Int64
	told  atomic.Bool

	mu   sync.Mutex // guards the following field; held while the goroutines are looked at
	last time.Time
}

func (rs *runners) take() *runner {
	if r, ok := rs.pool.Get().(*runner); ok {
		return r
	}
	n := rs.count.Add(1)
	return &runner{number: n, labels: pprof.WithLabels(context.Background(), pprof.Labels(runnerLabel, strconv.FormatUint(n, 10)))}
}

func (rs *runners) put(r *runner) { rs.pool.Put(r) }

// age is a clock that only counts: it returns how long the host has been there.
func (rs *runners) age() time.Duration { return time.Since(rs.began) }

// abandon counts a handler that ran into its time limit and has not returned.
func (rs *runners) abandon() {
	if rs.stuck.Add(1) >= maxStuck && rs.told.CompareAndSwap(false, true) && rs.ailing != nil {
		rs.ailing(fmt.Sprintf("%d handlers ran into their time limit and do not end", maxStuck))
	}
}

// returned counts one of them that has returned after all.
func (rs *runners) returned() { rs.stuck.Add(-1) }

// stack returns what the runner's goroutine does now, or why it does not.
func (rs *runners) stack(r *runner) string {
	if r == nil {
		return "not known: the event has not begun"
	}
	if !rs.mu.TryLock() {
		return "left out: another report is being made"
	}
	defer rs.mu.Unlock()
	now := time.Now()
	if now.Sub(rs.last) < reportGap {
		return "left out: too many reports"
	}
	rs.last = now
	var all bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&all, 1); err != nil {
		return "not known: " + err.Error()
	}
	return cutStack(all.String(), r.number)
}

// cutStack finds the goroutine of a runner in a goroutine profile. Goroutines
// that the object's code started have its labels too, but do not run events.
func cutStack(profile string, runner uint64) string {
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
	return "not found: it has just ended"
}
