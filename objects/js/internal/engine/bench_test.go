package engine

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func BenchmarkNew(b *testing.B) {
	var size int64
	for b.Loop() {
		vm := newVM(b, Config{})
		size = vm.Memory()
		vm.Close()
	}
	b.ReportMetric(float64(size), "heap-B")
}

func BenchmarkCalls(b *testing.B) {
	vm := newVM(b, Config{})
	host := vm.Function("host", 1, func(_ Value, args []Value) (Value, error) { return args[0], nil })
	nothing, loop := eval(b, vm, "x => x"), eval(b, vm, "(f, n) => { for (let i = 0; i < n; i++) f(i) }")
	await := eval(b, vm, "async n => { for (let i = 0; i < n; i++) await null }")
	b.Run("JavaScript from Go", func(b *testing.B) {
		for b.Loop() {
			if _, err := nothing.Call(Value{}, Number(1)); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("Go from JavaScript", func(b *testing.B) {
		if _, err := loop.Call(Value{}, host, Number(float64(b.N))); err != nil {
			b.Fatal(err)
		}
	})
	b.Run("await", func(b *testing.B) {
		if _, err := await.Call(Value{}, Number(float64(b.N))); err != nil {
			b.Fatal(err)
		}
		if err := vm.Drain(); err != nil {
			b.Fatal(err)
		}
	})
}

// BenchmarkLatencyWithBusyVMs measures the worst duration of a 1 ms sleep while 16 VMs run endless
// loops.
func BenchmarkLatencyWithBusyVMs(b *testing.B) {
	for _, with := range []struct {
		name   string
		places *Scheduler
	}{{"no scheduler", nil}, {"places", NewScheduler(0)}} {
		b.Run(with.name, func(b *testing.B) {
			var over atomic.Bool
			var hogs sync.WaitGroup
			for range 16 {
				vm := newVM(b, Config{Scheduler: with.places, Interrupt: over.Load})
				hogs.Go(func() { _, _ = vm.Eval("hog.js", "for (;;) ;") })
			}
			var worst time.Duration
			for b.Loop() {
				began := time.Now()
				timer := time.NewTimer(time.Millisecond)
				<-timer.C
				runtime.Gosched()
				worst = max(worst, time.Since(began))
			}
			b.ReportMetric(float64(worst.Milliseconds()), "worst-ms")
			over.Store(true)
			hogs.Wait()
		})
	}
}
