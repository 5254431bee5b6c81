package host

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor/compute"
)

// watchdog measures how long an event holds the input gate. One timer triggers first the crash mark, then
// the stack report, then the timeout. Times come from runnerPool.now. It is guarded by activation.mu.
type watchdog struct {
	fire     func()        // timer callback; called without the lock, possibly when nothing is due
	timer    *time.Timer   // nil until first started
	since    time.Duration // when the handler last acquired the gate
	deadline time.Duration // the handler's deadline; 0 while paused
}

func (w *watchdog) on() bool { return w.deadline != 0 }

func (w *watchdog) start(now, limit time.Duration) {
	w.since, w.deadline = now, now+min(limit, math.MaxInt64-now) // a class may set the largest limit
	w.next(now)
}

// restart resets the running time but keeps the deadline.
func (w *watchdog) restart(now time.Duration) {
	w.since = now
	w.next(now)
}

// next sets the timer for the crash mark, the stack report or the timeout, whichever is due first.
func (w *watchdog) next(now time.Duration) {
	next := w.deadline
	for _, after := range [...]time.Duration{markAfter, reportAfter} {
		if at := w.since + after; at > now {
			next = min(next, at)
		}
	}
	if w.timer == nil {
		w.timer = time.AfterFunc(next-now, w.fire)
	} else {
		w.timer.Reset(next - now)
	}
}

// pause stops the timer. A callback may already be running.
func (w *watchdog) pause() {
	if w.on() {
		w.timer.Stop()
		w.deadline = 0
	}
}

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
	labels context.Context //nolint:containedctx // the profiler reads labels from a context
}

// runnerPool labels the goroutines that run events, finds their stacks, and counts the stuck ones. It
// also has the clock by which events are timed.
type runnerPool struct {
	origin      time.Time           // the time at which now would return zero
	onUnhealthy func(reason string) // may be nil

	count    atomic.Uint64
	pool     sync.Pool // *eventRunner
	stuck    atomic.Int64
	reported atomic.Bool

	mu   sync.Mutex // guards last; held while profiling
	last time.Time
}

func newRunnerPool(onUnhealthy func(reason string)) *runnerPool {
	return &runnerPool{origin: time.Now().Add(-1), onUnhealthy: onUnhealthy}
}

func (rs *runnerPool) get() *eventRunner {
	if r, ok := rs.pool.Get().(*eventRunner); ok {
		return r
	}
	n := rs.count.Add(1)
	return &eventRunner{number: n, labels: pprof.WithLabels(context.Background(), pprof.Labels(runnerLabel, strconv.FormatUint(n, 10)))}
}

func (rs *runnerPool) put(r *eventRunner) { rs.pool.Put(r) }

// now reads only the monotonic clock, whereas time.Now also reads the wall clock. The result is positive
// even in virtual time, so zero can mean "not set".
func (rs *runnerPool) now() time.Duration { return time.Since(rs.origin) }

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

// run runs ev and then the object's other queued events. Running them all on one goroutine saves
// context switches.
func (rs *runnerPool) run(ev *event) {
	compute.GrowStack()
	r := rs.get()
	defer rs.put(r)
	pprof.SetGoroutineLabels(r.labels)
	for ev != nil {
		ev.runner.Store(r)
		ev = ev.run()
	}
}
