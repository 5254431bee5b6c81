package gateway

import "testing"

func TestReaderState(t *testing.T) {
	var s readerState
	check := func(what string, got, want bool) {
		t.Helper()
		if got != want {
			t.Fatalf("%s = %t, want %t", what, got, want)
		}
	}
	check("wake of a running reader", s.wake(false), false)
	check("suspend after a wake", s.suspend(), false)
	check("clear", s.clear(), false)
	check("suspend", s.suspend(), true)
	check("wake of a suspended reader", s.wake(true), true)
	check("second wake", s.wake(false), false)
	check("clear of a pinned reader", s.clear(), true)
	check("suspend of a pinned reader", s.suspend(), false)
}
