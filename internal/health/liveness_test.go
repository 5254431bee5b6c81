package health

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A hung probe is reported after the timeout, does not block checks, and is not started twice.
func TestLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var probes atomic.Int32
		hang := make(chan struct{})
		result := errors.New("no progress")
		l := &livenessChecker{probe: func(context.Context) error {
			switch probes.Add(1) {
			case 1:
				return nil
			case 2:
				return result
			case 3:
				<-hang
			}
			return nil
		}}
		if err := l.check(t.Context()); err != nil {
			t.Errorf("check = %v, want nil", err)
		}
		if err := l.check(t.Context()); !errors.Is(err, result) {
			t.Errorf("check = %v, want %v", err, result)
		}
		for range 12 {
			began := time.Now()
			err := l.check(t.Context())
			if took := time.Since(began); took > livenessWait {
				t.Errorf("check took %v, want %v at most", took, livenessWait)
			}
			if hung := time.Since(l.began) >= livenessTimeout; (err != nil) != hung {
				t.Errorf("check after %v = %v, want an error after %v", time.Since(l.began), err, livenessTimeout)
			}
		}
		if n := probes.Load(); n != 3 {
			t.Errorf("%d probes, want 3", n)
		}
		close(hang)
		synctest.Wait()
		if err := l.check(t.Context()); err != nil {
			t.Errorf("check after recovery = %v, want nil", err)
		}
		l.close()
		if err := l.check(t.Context()); err != nil || probes.Load() != 4 {
			t.Errorf("check after close = %v and %d probes, want nil and 4", err, probes.Load())
		}
	})
}
