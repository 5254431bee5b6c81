package connlimit

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
)

const maxKnown = 1024

// ErrEvicted means that a pending connection was closed to make room for a newer one.
var ErrEvicted = errors.New("transport: too many unauthenticated connections; closed the oldest")

// PreAuthLimiter limits connections that have not authenticated yet.
//
// At a limit it closes the oldest connection of the address that has the most, so an attacker cannot
// lock others out by holding connections open. Addresses of known peers have a separate pool, without
// a per-address limit.
type PreAuthLimiter struct {
	limit, perAddress int
	known             *KnownPeers

	mu      sync.Mutex     // guards the following fields
	waiting []*PreAuthConn // the oldest first
	closed  bool
}

// PreAuthConn is an entry in PreAuthLimiter.
type PreAuthConn struct {
	Conn    net.Conn
	address netip.Addr
	known   bool
	evicted bool // guarded by PreAuthLimiter.mu
}

// NewPreAuthLimiter returns a limiter with one pool for known peers and one for unknown addresses.
// Each pool holds up to limit connections. One unknown address may hold up to perAddress of them.
func NewPreAuthLimiter(limit, perAddress int, known *KnownPeers) *PreAuthLimiter {
	return &PreAuthLimiter{limit: limit, perAddress: perAddress, known: known}
}

// Admit adds a connection, evicting another if necessary. It reports false after Close.
func (s *PreAuthLimiter) Admit(conn net.Conn) (next *PreAuthConn, ok bool) {
	next = &PreAuthConn{Conn: conn, address: ClientAddress(ParseAddress(RemoteAddr(conn)))}
	next.known = s.known.has(next.address)
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil, false
	}
	victim := s.victimLocked(next)
	if victim != nil {
		s.removeLocked(victim)
		victim.evicted = true
	}
	s.waiting = append(s.waiting, next)
	s.mu.Unlock()
	if victim != nil {
		victim.Conn.Close() //nolint:errcheck // a peer will dial again
	}
	return next, true
}

// victimLocked returns the connection to evict in favor of next, or nil.
func (s *PreAuthLimiter) victimLocked(next *PreAuthConn) *PreAuthConn {
	pool, counts := 0, map[netip.Addr]int{next.address: 1}
	for _, w := range s.waiting {
		if w.known == next.known {
			pool++
			counts[w.address]++
		}
	}
	if pool < s.limit && (next.known || counts[next.address] <= s.perAddress) {
		return nil
	}
	var victim *PreAuthConn
	for _, w := range s.waiting {
		if w.known == next.known && (victim == nil || counts[w.address] > counts[victim.address]) {
			victim = w
		}
	}
	return victim
}

func (s *PreAuthLimiter) removeLocked(w *PreAuthConn) {
	if i := slices.Index(s.waiting, w); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	}
}

// Release removes a connection and reports whether it had been evicted. If it authenticated, its
// address becomes a known peer.
func (s *PreAuthLimiter) Release(w *PreAuthConn, authenticated bool) (dropped bool) {
	if authenticated {
		s.known.Add(w.address)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(w)
	return w.evicted
}

// Close closes all pending connections and rejects new ones.
func (s *PreAuthLimiter) Close() {
	s.mu.Lock()
	waiting := s.waiting
	s.waiting, s.closed = nil, true
	s.mu.Unlock()
	for _, w := range waiting {
		w.Conn.Close() //nolint:errcheck // the connection is being discarded
	}
}

// KnownPeers is an LRU set of addresses that have authenticated.
type KnownPeers struct {
	mu        sync.Mutex   // guards addresses
	addresses []netip.Addr // most recent last
}

func (a *KnownPeers) has(address netip.Addr) bool {
	if !address.IsValid() {
		return true // an in-process network
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(a.addresses, address)
}

// Add remembers an address.
func (a *KnownPeers) Add(address netip.Addr) {
	if !address.IsValid() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := len(a.addresses); n > 0 && a.addresses[n-1] == address {
		return
	}
	if i := slices.Index(a.addresses, address); i >= 0 {
		a.addresses = slices.Delete(a.addresses, i, i+1)
	} else if len(a.addresses) >= maxKnown {
		a.addresses = slices.Delete(a.addresses, 0, 1)
	}
	a.addresses = append(a.addresses, address)
}
