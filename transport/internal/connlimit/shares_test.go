package connlimit

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

func TestNoAddressHasAllPlaces(t *testing.T) {
	const bound = 1600 // scarce from 1,280 slots, then 100 per address
	s := NewShares(bound)
	fill := func(address string, want int) {
		t.Helper()
		from := netip.MustParseAddr(address)
		got := 0
		var err error
		for err = s.Take(from); err == nil; err = s.Take(from) {
			got++
		}
		if got != want {
			t.Errorf("%s got %d places, then %v, want %d", address, got, err, want)
		}
	}
	fill("192.0.2.1", 1280)
	fill("192.0.2.2", 100)
	fill("192.0.2.3", 100)
	if err := s.Take(netip.MustParseAddr("192.0.2.1")); !errors.Is(err, problem.ErrGreedy) {
		t.Errorf("one more for the first = %v, want problem.ErrGreedy", err)
	}
	for s.Take(netip.Addr{}) == nil { // exempt from the per-address limit
	}
	if err := s.Take(netip.MustParseAddr("192.0.2.4")); !errors.Is(err, problem.ErrBusy) {
		t.Errorf("one beyond the bound = %v, want problem.ErrBusy", err)
	}
	for range 1280 {
		s.Give(netip.MustParseAddr("192.0.2.1"))
	}
	if _, kept := s.by[netip.MustParseAddr("192.0.2.1")]; kept || s.taken != bound-1280 {
		t.Errorf("%d places taken, want %d; who has none is remembered: %t", s.taken, bound-1280, kept)
	}
}
