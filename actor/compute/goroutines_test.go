package compute

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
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
