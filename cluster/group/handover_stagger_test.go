package group

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestStaggerHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for _, c := range []struct {
			ctx  context.Context //nolint:containedctx // an argument of the call under test
			i, n int
			want time.Duration
		}{
			{t.Context(), 0, 20, 0},
			{t.Context(), 19, 20, 190 * time.Millisecond},
			{t.Context(), 499, 500, 499 * time.Millisecond},
			{ended, 19, 20, 0},
		} {
			began := time.Now()
			if StaggerHandover(c.ctx, c.i, c.n); time.Since(began) != c.want {
				t.Errorf("handover %d of %d waited %v, want %v", c.i, c.n, time.Since(began), c.want)
			}
		}
	})
}
