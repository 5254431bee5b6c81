package health

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// livenessTimeout is how long a probe may run before the node counts as hung. It is generous
	// because a restart does not fix a slow disk.
	livenessTimeout = 10 * time.Second
	// livenessWait is how long check waits for a probe in progress.
	livenessWait = time.Second
)

// livenessChecker detects hung main loops. Concurrent checks share one probe, so a deadlocked
// component blocks at most one goroutine.
type livenessChecker struct {
	probe   func(ctx context.Context) error
	running sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	closed bool
	began  time.Time     // start of the current probe
	done   chan struct{} // closed when the current probe ends; nil if none is running
	result error         // result of the last completed probe
}

// check returns the latest probe result. It blocks for at most livenessWait.
func (l *livenessChecker) check(ctx context.Context) error {
	done := l.startProbe()
	if done == nil {
		return nil // shutting down is not a failure
	}
	timer := time.NewTimer(livenessWait)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.done == done {
		if since := time.Since(l.began); since >= livenessTimeout {
			return fmt.Errorf("a main loop has made no progress for %v", since.Round(time.Second))
		}
		return nil // slow, but not yet timed out
	}
	return l.result
}

// startProbe starts a probe unless one is running, and returns a channel that is closed when the
// probe ends. Once the checker is closed, startProbe returns nil instead of starting a probe.
func (l *livenessChecker) startProbe() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.done != nil || l.closed {
		return l.done
	}
	done := make(chan struct{})
	l.began, l.done = time.Now(), done
	l.running.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), livenessTimeout)
		defer cancel()
		result := l.probe(ctx)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.result, l.done = result, nil
		close(done)
	})
	return done
}

// close waits for the current probe.
func (l *livenessChecker) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.running.Wait()
}
