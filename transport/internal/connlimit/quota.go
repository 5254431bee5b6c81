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
	// When slots are scarce, one address may hold max(limit/fairShare, minShare) of them.
	fairShare = 16
	minShare  = 64
)

// PerAddressQuota is a semaphore that one IP address cannot exhaust. The per-address limit applies only when
// slots are scarce, so that clients behind a NAT are normally unaffected. Slots are never revoked.
type PerAddressQuota struct {
	limit int

	mu        sync.Mutex // guards the following fields
	used      int
	byAddress map[netip.Addr]int // has no zero entries
}

// NewQuota returns a quota with limit slots.
func NewQuota(limit int) *PerAddressQuota {
	return &PerAddressQuota{limit: limit, byAddress: make(map[netip.Addr]int)}
}

// Acquire reserves a slot without blocking. The zero address is exempt from the per-address limit.
func (s *PerAddressQuota) Acquire(from netip.Addr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.used >= s.limit:
		return problem.ErrBusy
	case from.IsValid() && s.used >= s.limit*scarcePercent/percent && s.byAddress[from] >= max(s.limit/fairShare, minShare):
		return problem.ErrClientQuota
	}
	s.used++
	if from.IsValid() {
		s.byAddress[from]++
	}
	return nil
}

// Release frees a slot.
func (s *PerAddressQuota) Release(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used--
	if !from.IsValid() {
		return
	}
	if s.byAddress[from]--; s.byAddress[from] == 0 {
		delete(s.byAddress, from)
	}
}
