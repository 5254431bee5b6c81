package main

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// watchdog detects a simulation run that makes no progress. Its limits use virtual time and CPU
// time, so an overloaded machine does not cause false alarms.
type watchdog struct {
	maxVirtual time.Duration // virtual time that a run may take
	maxCPU     time.Duration // CPU time that the process may use while the virtual clock stands still
	interval   time.Duration // real time between checks
	fail       func(report string)

	ticks atomic.Int64 // elapsed virtual seconds
}

// deadlockChecks is the number of consecutive checks that must find every goroutine blocked.
const deadlockChecks = 3

// newWatchdog returns a watchdog that panics when a run is stuck. Only a panic can end a stuck
// synctest bubble.
func newWatchdog(describe func() string) *watchdog {
	return &watchdog{
		maxVirtual: 20 * time.Minute, maxCPU: 2 * time.Minute, interval: 5 * time.Second,
		fail: func(report string) {
			run := describe()
			panic(fmt.Sprintf("no progress in %s: %s\nno progress in %s", run, report, run))
		},
	}
}

// watchInside detects a run that never ends although its clock advances. Call it in the synctest bubble.
func (w *watchdog) watchInside() (stop func()) {
	return w.poll(time.Second, func() string {
		if time.Duration(w.ticks.Add(1))*time.Second > w.maxVirtual {
			return fmt.Sprintf("still running after %v of virtual time", w.maxVirtual)
		}
		return ""
	})
}

// watchOutside detects a virtual clock that has stopped, which happens when a goroutine spins or
// waits for a mutex. Call it outside the synctest bubble.
func (w *watchdog) watchOutside() (stop func()) {
	ticks, cpu, blocked := w.ticks.Load(), cpuTime(), 0
	active := regexp.MustCompile(`(?m)^goroutine \d+ \[(running|runnable|preempted|GC )`)
	return w.poll(w.interval, func() string {
		switch now := w.ticks.Load(); {
		case now != ticks:
			ticks, cpu, blocked = now, cpuTime(), 0
		case cpuTime()-cpu > w.maxCPU:
			return fmt.Sprintf("the virtual clock stood still for %v of CPU time", w.maxCPU)
		case len(active.FindAllString(allStacks(), 2)) > 1: // the first match is this goroutine
			blocked = 0
		default:
			if blocked++; blocked == deadlockChecks {
				return "deadlock: the virtual clock stands still and every goroutine is blocked"
			}
		}
		return ""
	})
}

// poll calls check periodically until check returns a problem or stop is called.
func (w *watchdog) poll(interval time.Duration, check func() (problem string)) (stop func()) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-quit:
				return
			case <-time.After(interval):
			}
			if problem := check(); problem != "" {
				w.fail(problem + "\n\n" + allStacks())
				return
			}
		}
	}()
	return func() { close(quit); <-done }
}

func allStacks() string {
	for size := 1 << 20; ; size *= 4 {
		buf := make([]byte, size)
		if n := runtime.Stack(buf, true); n < size {
			return string(buf[:n])
		}
	}
}

func TestWatchdogReportsStuckRuns(t *testing.T) {
	for want, tt := range map[string]struct {
		maxCPU time.Duration
		hang   func(held *sync.Mutex) // returns once it has locked the mutex
	}{
		"virtual time": {time.Hour, func(held *sync.Mutex) {
			for !held.TryLock() {
				time.Sleep(time.Second)
			}
		}},
		"CPU time": {50 * time.Millisecond, func(held *sync.Mutex) {
			for !held.TryLock() {
				runtime.Gosched()
			}
		}},
		"deadlock": {time.Hour, (*sync.Mutex).Lock},
	} {
		var held sync.Mutex
		held.Lock()
		var report string
		w := &watchdog{maxVirtual: time.Minute, maxCPU: tt.maxCPU, interval: time.Millisecond}
		w.fail = func(r string) { report = r; held.Unlock() }
		stop := w.watchOutside()
		synctest.Test(t, func(*testing.T) {
			defer w.watchInside()()
			tt.hang(&held)
		})
		stop()
		if problem, stacks, _ := strings.Cut(report, "\n"); !strings.Contains(problem, want) || !strings.Contains(stacks, t.Name()) {
			t.Errorf("want a report about %s, with stacks; got:\n%s", want, report)
		}
	}
}

// cpuTime returns the CPU time used by this process.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only on invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
