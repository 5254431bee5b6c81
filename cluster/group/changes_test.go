package group

import (
	"errors"
	"testing"
)

func TestChangeGuard(t *testing.T) {
	var epoch uint64
	c := &changeGuard{owned: func() (uint64, error) {
		if epoch == 0 {
			return 0, ErrNotOwner
		}
		return epoch, nil
	}}
	if _, _, ok := c.report(Round{Term: 1, Number: 1}); ok {
		t.Error("report of a replica that owns nothing = ok")
	}
	epoch = 9
	first, second := Round{Term: 1, Number: 1}, Round{Term: 2, Number: 1}
	if own, busy, ok := c.report(first); own != 9 || busy || !ok {
		t.Errorf("report = %d, busy %v, %v, want 9", own, busy, ok)
	}
	if err := c.begin(Change{Ownership: 9, Round: first}); err != nil {
		t.Errorf("begin for the latest round = %v", err)
	}
	if _, busy, ok := c.report(second); !busy || !ok {
		t.Errorf("report while a change is made = busy %v, %v, want busy", busy, ok)
	}
	c.end()
	if _, _, ok := c.report(first); ok {
		t.Error("report to an earlier control leader = ok")
	}
	if _, busy, ok := c.report(Round{}); busy || !ok {
		t.Errorf("read-only report = busy %v, %v, want ok", busy, ok)
	}
	if err := c.begin(Change{Ownership: 9, Round: first}); !errors.Is(err, errStaleRound) {
		t.Errorf("begin for an earlier round = %v, want errStaleRound", err)
	}
	epoch = 12
	if err := c.begin(Change{Ownership: 9, Round: second}); !errors.Is(err, ErrNotOwner) {
		t.Errorf("begin of an earlier ownership = %v, want ErrNotOwner", err)
	}
}
