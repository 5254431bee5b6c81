package disk

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/testdisk"
)

// A burst of writes must not consume the reserve between two measurements.
func TestBurstCannotConsumeReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testdisk.NewFaultyFS(vfs.NewMem())
		fs.Free.Store(110)
		s, err := Open(fs, "/", 10, slog.New(slog.DiscardHandler), func(bool, uint64) {})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if !s.Admit(100 / writeAmplification) {
			t.Error("Admit within the headroom = false")
		}
		if s.Admit(1) {
			t.Error("Admit beyond the headroom = true")
		}
		synctest.Wait()
		if !s.Admit(1) {
			t.Error("Admit after a refresh = false")
		}
	})
}

func TestIdleMonitorDoesNotPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := testdisk.NewFaultyFS(vfs.NewMem())
		s, err := Open(fs, "/", 10, slog.New(slog.DiscardHandler), func(bool, uint64) {})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		before := s.checked.Load()
		time.Sleep(time.Hour)
		if s.checked.Load() != before {
			t.Error("an idle monitor measured the disk")
		}
	})
}

func TestFitsReservesNothing(t *testing.T) {
	fs := testdisk.NewFaultyFS(vfs.NewMem())
	fs.Free.Store(110)
	s, err := Open(fs, "/", 10, slog.New(slog.DiscardHandler), func(bool, uint64) {})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const room = 100 / writeAmplification
	if !s.Fits(room) || s.Fits(room+1) || s.Fits(1<<62) || !s.Admit(room) {
		t.Errorf("want exactly %d bytes to fit, and to be admitted afterwards", room)
	}
}
