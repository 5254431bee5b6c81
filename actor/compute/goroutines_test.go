package compute

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The bubble fails if a goroutine outlives Wait.
func TestGoroutinesAreReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Goroutines
		var ran atomic.Int64
		burst := func(n int) {
			release := make(chan struct{})
			for range n {
				g.Go(func() { ran.Add(1); <-release })
			}
			synctest.Wait()
			if got := ran.Swap(0); got != int64(n) {
				t.Errorf("%d functions run at once, want %d", got, n)
			}
			close(release)
			synctest.Wait()
		}
		for _, step := range []struct{ functions, idle int }{{3, 3}, {2, 3}, {2 * maxIdleGoroutines, maxIdleGoroutines}} {
			if burst(step.functions); len(g.idle) != step.idle {
				t.Errorf("after %d functions, %d goroutines are idle, want %d", step.functions, len(g.idle), step.idle)
			}
		}
		g.Go(runtime.Goexit)
		synctest.Wait()
		burst(maxIdleGoroutines)
		g.Wait()
	})
}

func TestWaitCoversNestedFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Goroutines
		var waited atomic.Bool
		outer, inner := make(chan struct{}), make(chan struct{})
		g.Go(func() { <-outer; g.Go(func() { <-inner }) })
		go func() { g.Wait(); waited.Store(true) }()
		for _, release := range []chan struct{}{outer, inner} {
			if synctest.Wait(); waited.Load() {
				t.Error("Wait returned while a function was running")
			}
			close(release)
		}
		if synctest.Wait(); !waited.Load() {
			t.Error("Wait has not returned")
		}
	})
}

// Whichever functions of a burst block or exit their goroutine, the others must run.
func TestNoFunctionWaitsForAnother(t *testing.T) {
	for _, every := range []int{1, 2, maxConsecutive, maxConsecutive + 1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			const functions = 10 * maxConsecutive
			g := Goroutines{processors: 1}
			var ran atomic.Int64
			release := make(chan struct{})
			for i := range functions {
				g.Go(func() {
					switch ran.Add(1); {
					case (i+1)%every != 0:
					case i%3 == 0:
						runtime.Goexit()
					default:
						<-release
					}
				})
			}
			if synctest.Wait(); ran.Load() != functions {
				t.Errorf("if one function in %d does not return, %d of %d run", every, ran.Load(), functions)
			}
			close(release)
			g.Wait()
		})
	}
}

func TestBurstSharesGoroutines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		var g Goroutines
		defer g.Wait()
		for range maxIdleGoroutines {
			g.Go(func() {})
		}
		// There is one per maxConsecutive functions. Each preemption can add another.
		if synctest.Wait(); len(g.idle) > maxIdleGoroutines/4 {
			t.Errorf("%d short functions ran on %d goroutines", maxIdleGoroutines, len(g.idle))
		}
	})
}

// The test waits in the global run queue, which the scheduler prefers only once in 61 times.
func TestLongBacklogYields(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const trials = 100
	for backlog, wantYield := range map[time.Duration]bool{0: false, maxBacklogTime: true} {
		synctest.Test(t, func(t *testing.T) {
			yields := 0
			for range trials {
				var g Goroutines
				var ran atomic.Bool
				for range 2 * maxConsecutive {
					g.Go(func() { ran.Store(true) })
				}
				g.mu.Lock()
				g.backlog = time.Now().Add(-backlog)
				g.mu.Unlock()
				if runtime.Gosched(); !ran.Load() {
					yields++
				}
				g.Wait()
			}
			if yields > trials/2 != wantYield {
				t.Errorf("after a backlog of %v, %d of %d trials yielded", backlog, yields, trials)
			}
		})
	}
}

func TestBacklogLastsUntilQueueIsEmpty(t *testing.T) {
	g := Goroutines{queue: make([]func(), 2)}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.yieldIfDueLocked()
	for _, want := range []bool{true, false} {
		if g.dequeueLocked(); g.backlog.IsZero() == want {
			t.Errorf("with %d functions left, the backlog began at %v", len(g.queue)-g.head, g.backlog)
		}
	}
}

// Behind long handlers, a yield takes one time slice for each of them.
func TestFunctionWaitsForOneYield(t *testing.T) {
	g := Goroutines{queue: make([]func(), 2)}
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, want := range []bool{true, false, true} { // the third function arrives after the first yield
		overdue := time.Now().Add(-maxBacklogTime)
		g.backlog = overdue
		if g.yieldIfDueLocked(); g.backlog.Equal(overdue) == want {
			t.Errorf("before function %d: yielded = %t, want %t", i, !want, want)
		}
		g.queue = append(g.queue, nil)
		g.dequeueLocked()
	}
}

// Otherwise all objects together would get the same share of a processor as one long handler.
func TestLongQueueHasMoreGoroutines(t *testing.T) {
	const functions = 10 * maxConsecutive
	g := Goroutines{processors: 2}
	for range functions {
		g.idle = append(g.idle, make(chan struct{}, 1)) // stands for a goroutine that gets no processor
		g.Go(nil)
	}
	if g.woken != 2+10 {
		t.Errorf("%d goroutines are runnable for %d functions and 2 processors, want 12", g.woken, functions)
	}
}
