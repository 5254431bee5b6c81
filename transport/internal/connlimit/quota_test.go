package connlimit

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

func TestQuotaPerAddress(t *testing.T) {
	const limit = 1600 // once 1,280 slots are in use, each address is limited to 100
	s := NewQuota(limit)
	fill := func(address string, want int) {
		t.Helper()
		from := netip.MustParseAddr(address)
		got := 0
		var err error
		for err = s.Acquire(from); err == nil; err = s.Acquire(from) {
			got++
		}
		if got != want {
			t.Errorf("%s got %d places, then %v, want %d", address, got, err, want)
		}
	}
	fill("192.0.2.1", 1280)
	fill("192.0.2.2", 100)
	fill("192.0.2.3", 100)
	if err := s.Acquire(netip.MustParseAddr("192.0.2.1")); !errors.Is(err, problem.ErrClientQuota) {
		t.Errorf("one more for the first = %v, want problem.ErrClientQuota", err)
	}
	for s.Acquire(netip.Addr{}) == nil { // exempt from the per-address limit
	}
	if err := s.Acquire(netip.MustParseAddr("192.0.2.4")); !errors.Is(err, problem.ErrBusy) {
		t.Errorf("one beyond the limit = %v, want problem.ErrBusy", err)
	}
	for range 1280 {
		s.Release(netip.MustParseAddr("192.0.2.1"))
	}
	if _, kept := s.byAddress[netip.MustParseAddr("192.0.2.1")]; kept || s.used != limit-1280 {
		t.Errorf("%d places taken, want %d; who has none is remembered: %t", s.used, limit-1280, kept)
	}
}
