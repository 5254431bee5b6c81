package raftlog

import (
	"testing"

	"github.com/hashicorp/raft"
)

// Entries read before a truncation are not cached after it.
func TestLogCache(t *testing.T) {
	var s logCache
	if _, fixed := s.next(); fixed {
		t.Error("an empty log does not take any entry")
	}
	s.stored(testLogs(5, 9, 1, 10))
	if next, fixed := s.next(); next != 10 || !fixed || s.first != 5 {
		t.Errorf("next = %d, %t, first %d, want 10 and 5", next, fixed, s.first)
	}
	before := s.truncations
	s.truncate(8, 9)
	if _, found := s.find(9); found || s.last != 7 {
		t.Errorf("entry 9 was found: %t, last %d, want 7", found, s.last)
	}
	s.read(testLogs(8, 9, 1, 10), before)
	if _, found := s.find(8); found {
		t.Error("an entry that was read before it was deleted reappeared")
	}
	s.truncate(1, 5)
	s.tail.clear()
	s.read(testLogs(6, 7, 1, 10), s.truncations)
	if l, found := s.find(6); !found || l.Index != 6 || s.first != 6 {
		t.Errorf("entry 6: %d, %t, first %d", l.Index, found, s.first)
	}
	s.reset()
	if _, found := s.find(6); found || s.first != 0 || s.last != 0 {
		t.Errorf("an empty log has entries %d to %d", s.first, s.last)
	}
	s.stored([]*raft.Log{{Index: 100}})
	if s.first != 100 || s.last != 100 {
		t.Errorf("entries %d to %d, want 100", s.first, s.last)
	}
}
