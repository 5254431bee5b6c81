package connlimit

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// maxKnown bounds the addresses that are remembered.
const maxKnown = 1024

// ErrCrowded ends a connection that was the oldest when another came.
var ErrCrowded = errors.New("transport: too many connections that prove nothing: the oldest went")

// Strangers are the accepted connections whose peers have proved nothing yet.
//
// There is always room for one more: at a bound the oldest goes, so a stranger that holds
// connections open and says nothing keeps nobody outside. An address that has never
// proved anything has only a few places. Addresses that have, because a peer is or
// was there, have places of their own that others cannot take.
type Strangers struct {
	// Fixed after NewStrangers.
	places, perAddress int
	known              *Known

	mu      sync.Mutex  // guards the following fields
	waiting []*Stranger // the oldest first
	closed  bool
}

// Stranger is one of them, until Release.
type Stranger struct {
	Conn    net.Conn
	address netip.Addr
	known   bool
	dropped bool // it had to go for another; guarded by Strangers.mu
}

// NewStrangers makes room for so many connections, and so many of each address that is
// not known.
func NewStrangers(places, perAddress int, known *Known) *Strangers {
	return &Strangers{places: places, perAddress: perAddress, known: known}
}

// Admit takes a connection in, and closes the one that has to go for it. After
// Close it takes none.
func (s *Strangers) Admit(conn net.Conn) (next *Stranger, ok bool) {
	next = &Stranger{Conn: conn, address: ClientAddress(ParseAddress(PeerOf(conn)))}
	next.known = s.known.has(next.address)
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil, false
	}
	surplus := s.surplusLocked(next)
	if surplus != nil {
		s.removeLocked(surplus)
		surplus.dropped = true
	}
	s.waiting = append(s.waiting, next)
	s.mu.Unlock()
	if surplus != nil {
		surplus.Conn.Close() //nolint:errcheck // a peer will dial again
	}
	return next, true
}

// surplusLocked returns the connection that has to go so that next has a place, or nil.
func (s *Strangers) surplusLocked(next *Stranger) *Stranger {
	var alike, neighbours []*Stranger
	for _, w := range s.waiting {
		if w.known != next.known {
			continue
		}
		alike = append(alike, w)
		if w.address == next.address {
			neighbours = append(neighbours, w)
		}
	}
	switch {
	case !next.known && len(neighbours) >= s.perAddress:
		return neighbours[0]
	case len(alike) >= s.places:
		return alike[0]
	}
	return nil
}

func (s *Strangers) removeLocked(w *Stranger) {
	if i := slices.Index(s.waiting, w); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	}
}

// Release returns the place: the connection is closed, or its peer has proved
// what it is, which is remembered. It reports whether the connection had been
// dropped for another one.
func (s *Strangers) Release(w *Stranger, proved bool) (dropped bool) {
	if proved {
		s.known.Add(w.address)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(w)
	return w.dropped
}

// Close closes those that still wait, and takes no more.
func (s *Strangers) Close() {
	s.mu.Lock()
	waiting := s.waiting
	s.waiting, s.closed = nil, true
	s.mu.Unlock()
	for _, w := range waiting {
		w.Conn.Close() //nolint:errcheck // it is being refused
	}
}

// Known are the addresses from which, or at which, a peer has proved what it is.
type Known struct {
	mu        sync.Mutex   // guards addresses
	addresses []netip.Addr // the one that proved it last is last
}

func (a *Known) has(address netip.Addr) bool {
	if !address.IsValid() {
		return true // a network of this process
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(a.addresses, address)
}

// Add remembers an address.
func (a *Known) Add(address netip.Addr) {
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
