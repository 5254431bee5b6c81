package cmd

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestGCTunerLimitsHeadroom(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name              string
		rate, base, limit uint64
		want              int
	}{
		{name: "idle", rate: 100 << 10, base: 20 * mib, want: 100},
		{name: "idle with 256 shards", rate: 5 * mib, base: 20 * mib, want: 100},
		{name: "moderate load", rate: 10 * mib, base: 20 * mib, want: 500},
		{name: "high load", rate: 500 * mib, base: 32 * mib, want: 800},
		{name: "small memory limit", rate: 500 * mib, base: 32 * mib, limit: 512 * mib, want: 200},
		{name: "large heap", rate: 500 * mib, base: 1024 * mib, want: 100},
		{name: "before the first collection", rate: 500 * mib, want: 6400},
	} {
		var tuner gcTuner
		if got := tuner.next(c.rate, c.base, c.limit); got != c.want {
			t.Errorf("%s: GOGC = %d, want %d", c.name, got, c.want)
		}
	}
}

func TestTuneGCFollowsAllocationRate(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	synctest.Test(t, func(t *testing.T) {
		after := func(d time.Duration) (gogc int) {
			time.Sleep(d)
			synctest.Wait()
			gogc = debug.SetGCPercent(100)
			debug.SetGCPercent(gogc)
			return gogc
		}
		defer tuneGC()()
		runtime.KeepAlive(make([]byte, 32<<20))
		runtime.GC()
		if got := after(gcTuneInterval); got <= 100 {
			t.Errorf("after 32 MiB of garbage GOGC = %d, want more than 100", got)
		}
		if got := after(5 * time.Minute); got != 100 {
			t.Errorf("after five idle minutes GOGC = %d, want 100", got)
		}
	})
}

func TestGCTunerReturnsToDefaultAfterLoad(t *testing.T) {
	const allocated, base = 500 << 20, 32 << 20
	var tuner gcTuner
	busy := tuner.next(allocated, base, 0)
	if got := tuner.next(allocated, base, 0); got != busy {
		t.Errorf("after one idle second GOGC = %d, want still %d", got, busy)
	}
	for range 60 {
		tuner.next(allocated, base, 0)
	}
	if got := tuner.next(allocated, base, 0); got != 100 {
		t.Errorf("after an idle minute GOGC = %d, want 100", got)
	}
}
