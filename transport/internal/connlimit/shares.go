package connlimit

import (
	"net/netip"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// scarcePercent is the part of a bound from which on places are scarce.
	scarcePercent = 80
	percent       = 100
	// fairShare is the part of a bound, one of so many, that one address may have
	// while places are scarce, and leastShare what it may have in any case.
	fairShare  = 16
	leastShare = 64
)

// Shares bounds how many of something there may be at a time, and keeps one address
// from having them all. As long as there is room no address is counted, so that
// one that stands for many, a router of an office or a proxy, does not notice.
// When four fifths are taken, an address that has more than a sixteenth gets no more.
// No address loses a place that it has.
type Shares struct {
	bound int // fixed

	mu    sync.Mutex // guards the following fields
	taken int
	by    map[netip.Addr]int // those that have a place; none with 0
}

// NewShares makes so many places.
func NewShares(bound int) *Shares {
	return &Shares{bound: bound, by: make(map[netip.Addr]int)}
}

// Take takes a place for an address, or returns why there is none. The zero address
// is that of clients of which no more is known: it has no share.
func (s *Shares) Take(from netip.Addr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.taken >= s.bound:
		return problem.ErrBusy
	case from.IsValid() && s.taken >= s.bound*scarcePercent/percent && s.by[from] >= max(s.bound/fairShare, leastShare):
		return problem.ErrGreedy
	}
	s.taken++
	if from.IsValid() {
		s.by[from]++
	}
	return nil
}

// Give returns a place.
func (s *Shares) Give(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken--
	if !from.IsValid() {
		return
	}
	if s.by[from]--; s.by[from] == 0 {
		delete(s.by, from)
	}
}
