package overload

import (
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// MaxGrace limits Grace, so that overload cannot hide a failure for long.
	MaxGrace = 5 * time.Second
	// waitsPerOperation is how often a round trip or a log write may have to wait for a processor.
	waitsPerOperation = 4
	// peakLifetime is how long the longest measured wait is remembered.
	peakLifetime = 2 * time.Second
)

// Monitor measures the wait in Go's global run queue, which a goroutine enters after network input
// or a slow system call. Go has no priorities, so that wait grows with the number of runnable
// goroutines. The zero value is ready to use. A Monitor is safe for concurrent use and takes no
// lock.
type Monitor struct {
	probing atomic.Pointer[time.Time] // start of the probe in progress, or nil
	peak    atomic.Pointer[sample]
}

type sample struct {
	wait time.Duration
	end  time.Time
}

// Probe starts a measurement unless one is in progress. It does not block. start must run its
// argument on a new goroutine, which exits as soon as it has had its turn.
func (m *Monitor) Probe(start func(func())) {
	began := time.Now()
	if !m.probing.CompareAndSwap(nil, &began) {
		return
	}
	start(func() {
		runtime.Gosched() // moves to the end of the global run queue
		now := time.Now()
		if wait := now.Sub(began); wait >= m.recentPeak(now) {
			m.peak.Store(&sample{wait: wait, end: now})
		}
		m.probing.Store(nil)
	})
}

func (m *Monitor) recentPeak(now time.Time) time.Duration {
	if peak := m.peak.Load(); peak != nil && now.Sub(peak.end) < peakLifetime {
		return peak.wait
	}
	return 0
}

// Grace returns how much longer than usual an operation may take because this process is busy. It
// counts the probe in progress, so it rises as soon as an overload begins. A nil Monitor returns 0.
func (m *Monitor) Grace() time.Duration {
	if m == nil {
		return 0
	}
	began, now := m.probing.Load(), time.Now()
	wait := m.recentPeak(now)
	if began != nil {
		wait = max(wait, now.Sub(*began))
	}
	return min(waitsPerOperation*wait, MaxGrace)
}
