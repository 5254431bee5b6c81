package disk

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/testdisk"
)

// TestSpaceBetweenLooks: a burst may not eat the reserve before the next look.
func TestSpaceBetweenLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testdisk.NewFaulty()
		fs.Free.Store(110)
		s, err := Open(fs, "/", 10, slog.New(slog.DiscardHandler), func(bool, uint64) {})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if !s.Admit(100 / batchCost) {
			t.Error("admit of what there is room for = false")
		}
		if s.Admit(1) {
			t.Error("admit beyond what there is room for = true")
		}
		synctest.Wait()
		if !s.Admit(1) {
			t.Error("admit after another look = false")
		}
	})
}

// TestIdleNodeLooksAtNothing: the disk is asked only while somebody writes.
func TestIdleNodeLooksAtNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testdisk.NewFaulty()
		s, err := Open(fs, "/", 10, slog.New(slog.DiscardHandler), func(bool, uint64) {})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		before := s.checked.Load()
		time.Sleep(time.Hour)
		if s.checked.Load() != before {
			t.Error("the disk was asked in an idle hour")
		}
	})
}
