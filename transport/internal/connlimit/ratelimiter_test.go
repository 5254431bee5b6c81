package connlimit

import (
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestRateLimiterIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l RateLimiter
		limits, alice := Rates{Requests: 1, Sockets: 1}, Client{Subject: "alice"}
		slot := l.OpenSocket(alice, limits, 0, nil)
		for i := range maxIdleClients + 100 {
			if !l.AllowRequest(Client{Subject: strconv.Itoa(i)}, limits) {
				t.Fatalf("the first request of client %d was rejected", i)
			}
		}
		if len(l.clients) != maxIdleClients+1 || l.OpenSocket(alice, limits, 0, nil) != nil {
			t.Errorf("%d clients are tracked, want %d including the one with a socket", len(l.clients), maxIdleClients+1)
		}
		slot.Release()
		time.Sleep(forgetAfter)
		l.AllowRequest(Client{Subject: "bob"}, limits)
		if len(l.clients) != 1 {
			t.Errorf("%d clients are tracked after a pause, want 1", len(l.clients))
		}
	})
}

func TestFailureLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f FailureLimiter
		first, neighbor, other := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2"), netip.MustParseAddr("2001:db9::1")
		failures := 0
		for ; !f.Exceeded(first) && failures < 1000; failures++ {
			f.Record(first, DefaultFailureRate)
		}
		if failures != 50 || !f.Exceeded(neighbor) || f.Exceeded(other) {
			t.Errorf("exceeded after %d failures, for the same /64: %v, for another: %v, want 50, true, false",
				failures, f.Exceeded(neighbor), f.Exceeded(other))
		}
		time.Sleep(time.Second)
		if f.Exceeded(first) {
			t.Error("still exceeded after a second")
		}
	})
}

func TestResumingSocketsHaveTheirOwnLimit(t *testing.T) {
	var l RateLimiter
	open := func(session uint64) *SocketSlot {
		return l.OpenSocket(Client{Subject: "alice"}, Rates{Sockets: 2}, session, nil)
	}
	first, _ := open(1), open(2)
	if open(0) != nil || open(3) != nil {
		t.Error("a new socket exceeds the limit")
	}
	if third, fourth, fifth := open(2), open(2), open(2); third == nil || fourth == nil || fifth != nil {
		t.Error("sockets with a known session do not stop at twice the limit")
	}
	if first.Release(); open(1) != nil {
		t.Error("a session that has ended still exceeds the limit")
	}
}
