package connlimit

import (
	"net/netip"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// Per-address limits apply once scarcePercent of the slots are in use.
	scarcePercent = 80
	percent       = 100
	// An address may then hold 1/fairShare of the slots, but at least minShare.
	fairShare  = 16
	leastShare = 64
)

// Quota is a semaphore that one IP address cannot exhaust. The per-address limit applies only when
// slots are scarce, so that clients behind a NAT are normally unaffected. Slots are never revoked.
type Shares struct {
	bound int

	mu    sync.Mutex // guards the following fields
	taken int
	by    map[netip.Addr]int // has no zero entries
}

// NewQuota returns a quota with limit slots.
func NewShares(bound int) *Shares {
	return &Shares{bound: bound, by: make(map[netip.Addr]int)}
}

// Acquire reserves a slot without blocking. The zero address is exempt from the per-address limit.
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

// Release frees a slot.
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
