package retry

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{First: 3, Max: 25}
	for failures, want := range map[int]time.Duration{0: 0, 1: 3, 2: 6, 4: 24, 5: 25, 64: 25, math.MaxInt: 25} {
		if got := b.After(failures); got != want {
			t.Errorf("After(%d) = %d, want %d", failures, got, want)
		}
	}
}

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if first, second := Sleep(ctx, 2*time.Second), Sleep(ctx, time.Hour); !first || second || time.Since(began) != 3*time.Second {
			t.Errorf("Sleep = %t and %t after %v, want true and false after 3s", first, second, time.Since(began))
		}
	})
}
