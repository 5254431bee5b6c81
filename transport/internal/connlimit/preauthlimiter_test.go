package connlimit

import (
	"fmt"
	"net"
	"testing"
)

type fakeConn struct {
	net.Conn
	address net.Addr
	closed  bool
}

func connFrom(ip string) *fakeConn {
	return &fakeConn{address: &net.TCPAddr{IP: net.ParseIP(ip), Port: 1}}
}

func (c *fakeConn) RemoteAddr() net.Addr { return c.address }
func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

func TestPendingConnsEvictOldest(t *testing.T) {
	known := &KnownPeers{}
	known.Add(ClientAddress(ParseAddress("10.0.0.1:1")))
	s := NewPreAuthLimiter(4, 2, known)
	var calls []*fakeConn
	admit := func(ip string) *PreAuthConn {
		t.Helper()
		calls = append(calls, connFrom(ip))
		guest, ok := s.Admit(calls[len(calls)-1])
		if !ok {
			t.Fatalf("Admit(%s) = false, want a place", ip)
		}
		return guest
	}
	gone := func() (all string) {
		for i, c := range calls {
			if c.closed {
				all += fmt.Sprint(i, " ")
			}
		}
		return all
	}
	for _, step := range []struct {
		ip   string
		gone string // connections closed so far
	}{
		{"10.0.0.1", ""}, // a known peer
		{"10.9.0.1", ""},
		{"10.9.0.1", ""},
		{"10.9.0.1", "1 "}, // two per address
		{"10.9.0.2", "1 "},
		{"10.9.0.3", "1 "},
		{"10.9.0.4", "1 2 "}, // four for all unknown addresses
		{"10.0.0.1", "1 2 "}, // known peers have their own pool
		{"10.0.0.1", "1 2 "},
		{"10.0.0.1", "1 2 "},
		{"10.0.0.1", "0 1 2 "},
		{"2001:db8::1", "0 1 2 3 "},
		{"2001:db8::2", "0 1 2 3 11 "}, // addresses in the same /64 count as one
	} {
		admit(step.ip)
		if got := gone(); got != step.gone {
			t.Fatalf("after call %d, from %s, closed are %q, want %q", len(calls)-1, step.ip, got, step.gone)
		}
	}
	guest := admit("10.9.0.9")
	if s.Release(guest, true) {
		t.Error("Release = true, want false: it was not dropped")
	}
	if !known.has(guest.address) {
		t.Error("the address that proved itself is not known")
	}
	s.Close()
	for i, c := range calls[:len(calls)-1] {
		if !c.closed {
			t.Errorf("call %d is open after Close", i)
		}
	}
	if _, ok := s.Admit(connFrom("10.9.0.1")); ok {
		t.Error("Admit after Close = true, want false")
	}
}

func TestKnownPeersLimit(t *testing.T) {
	known := &KnownPeers{}
	address := func(i int) string { return fmt.Sprintf("10.0.%d.%d:1", i>>8, i&255) }
	for i := range maxKnown + 1 {
		known.Add(ClientAddress(ParseAddress(address(i))))
	}
	if known.has(ClientAddress(ParseAddress(address(0)))) || !known.has(ClientAddress(ParseAddress(address(1)))) ||
		len(known.addresses) != maxKnown {
		t.Errorf("%d addresses are known, want the last %d", len(known.addresses), maxKnown)
	}
}

func TestBusyAddressesCannotEvictAnother(t *testing.T) {
	s, probe := NewPreAuthLimiter(8, 4, &KnownPeers{}), connFrom("10.0.0.1")
	s.Admit(probe)
	for i := range 100 {
		s.Admit(connFrom(fmt.Sprint("10.9.0.", i%3)))
	}
	if probe.closed || len(s.waiting) != 8 {
		t.Errorf("the only connection of an address is closed: %t, and %d are open; want false and 8", probe.closed, len(s.waiting))
	}
}
