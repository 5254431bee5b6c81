package group

import (
	"errors"
	"testing"
)

// Proposals are accepted only for the current epoch, and only until it fails or closes.
func TestOwnershipAccepts(t *testing.T) {
	for _, tt := range []struct {
		name   string
		own    ownershipState
		number uint64
		ok     bool
	}{
		{"the present one", ownershipState{epoch: 7}, 7, true},
		{"an earlier one", ownershipState{epoch: 7}, 6, false},
		{"none", ownershipState{}, 0, false},
		{"lost", ownershipState{epoch: 7, lost: true}, 7, false},
		{"closing", ownershipState{epoch: 7, closing: true}, 7, false},
	} {
		if err := tt.own.accept(tt.number); (err == nil) != tt.ok || err != nil && !errors.Is(err, ErrNotOwner) {
			t.Errorf("%s: accept(%d) = %v, want ok %v", tt.name, tt.number, err, tt.ok)
		}
	}
	own := ownershipState{epoch: 7, term: 3}
	if !own.proposed(entry{epoch: 7, term: 3}) || own.proposed(entry{epoch: 7, term: 2}) ||
		own.proposed(entry{epoch: 5, term: 3}) {
		t.Error("an entry must match both the epoch and the term")
	}
}
