package health

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestMemoryUse(t *testing.T) {
	if used := MemoryUsage(); used < 1<<20 || used > 1<<40 {
		t.Errorf("MemoryUsage() = %d, want between 1 MiB and 1 TiB", used)
	}
}

func TestMemoryPressureDrainsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var drains, used atomic.Int64
		a := &selfDrainer{log: slog.New(slog.DiscardHandler), drain: func(context.Context) error { drains.Add(1); return errors.New("no other node") }}
		w := watchMemory(1000, func() uint64 { return uint64(used.Load()) }, a.trigger)
		used.Store(899)
		time.Sleep(time.Hour)
		synctest.Wait()
		if n := drains.Load(); n != 0 || a.cause() != "" {
			t.Errorf("below 90 %%: %d drains, %q, want none", n, a.cause())
		}
		used.Store(900)
		time.Sleep(time.Hour)
		synctest.Wait()
		if n := drains.Load(); n != 1 || a.cause() == "" {
			t.Errorf("at 90 %%: %d drains, %q, want one and why", n, a.cause())
		}
		a.trigger("handlers do not end")
		w.close()
		a.close()
		if n := drains.Load(); n != 1 {
			t.Errorf("%d drains, want one", n)
		}
	})
}
