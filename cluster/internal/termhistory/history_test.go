package termhistory

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestConflict(t *testing.T) {
	common := Span{Term: 2, First: 1, Last: 9, ID: 20}
	history := func(committed uint64, spans ...Span) History {
		return History{Spans: append([]Span{common}, spans...), Committed: committed}
	}
	for _, tt := range []struct {
		name string
		a, b History
		want uint64
	}{
		{"one log is a prefix", history(9), history(12, Span{3, 10, 12, 30}), 0},
		{"uncommitted entries of another term", history(9, Span{3, 10, 12, 30}), history(12, Span{4, 10, 12, 40}), 0},
		{"committed entries of another term", history(10, Span{3, 10, 12, 30}), history(12, Span{4, 10, 12, 40}), 10},
		{"a term with two leaderships", history(9, Span{3, 10, 12, 30}), history(9, Span{3, 10, 12, 31}), 10},
		{"a term whose start is unknown", history(12, Span{3, 11, 12, 0}), history(12, Span{3, 10, 12, 31}), 0},
		{"a gap", history(30, Span{5, 21, 30, 0}), history(20, Span{4, 10, 20, 40}), 0},
	} {
		if got, reverse := tt.a.Conflict(tt.b), tt.b.Conflict(tt.a); got != tt.want || reverse != tt.want {
			t.Errorf("%s: Conflict = %d and %d, want %d", tt.name, got, reverse, tt.want)
		}
	}
}

func TestMayLead(t *testing.T) {
	common := Span{Term: 2, First: 1, Last: 9, ID: 20}
	elected := History{Spans: []Span{common}, LastIndex: 9}
	for _, tt := range []struct {
		name     string
		follower History
		want     bool
	}{
		{"equal logs", History{Spans: []Span{common}, Committed: 9}, true},
		{"uncommitted entries", History{Spans: []Span{common, {3, 10, 12, 30}}, Committed: 9}, true},
		{"committed entries", History{Spans: []Span{common, {3, 10, 12, 30}}, Committed: 10}, false},
		{"entries of the leader's term", History{Spans: []Span{common, {4, 10, 12, 40}}, Committed: 9}, false},
	} {
		if got := elected.mayLead(4, tt.follower); got != tt.want {
			t.Errorf("%s: mayLead = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestHistorySurvivesTruncation(t *testing.T) {
	store := raft.NewInmemStore()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := Open(store, store, Config{Committed: 4})
	check(err)
	add := func(first uint64, terms ...uint64) {
		for i, term := range terms {
			index := first + uint64(i)
			check(l.StoreLog(&raft.Log{Index: index, Term: term, AppendedAt: time.Unix(0, int64(100*term+index))}))
		}
	}
	add(1, 1, 2, 2, 3, 3, 4)
	check(l.DeleteRange(1, 4)) // after a snapshot
	check(l.DeleteRange(6, 6)) // a new leader replaces an uncommitted entry
	add(6, 5, 5)
	reopened, err := Open(store, store, Config{})
	check(err)
	want := []Span{{1, 1, 1, 0}, {2, 2, 3, 202}, {3, 4, 5, 304}, {5, 6, 7, 506}}
	if !slices.Equal(l.spans, want) || !slices.Equal(reopened.spans, want) {
		t.Errorf("spans = %v, and %v after a restart, want %v", l.spans, reopened.spans, want)
	}

	sender := History{Spans: []Span{{3, 4, 5, 304}, {6, 6, 90, 606}}}
	check(l.InstallSnapshot(sender, 50, func() bool { return l.DeleteRange(5, 7) == nil }))
	reopened, err = Open(store, store, Config{})
	check(err)
	if want := []Span{{3, 4, 5, 304}, {6, 6, 50, 606}}; !slices.Equal(reopened.spans, want) {
		t.Errorf("spans after a snapshot = %v, want %v", reopened.spans, want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(History{}.Encode())
	f.Add(History{Spans: []Span{{1, 1, 5, 0}, {3, 6, 6, 1 << 60}}, LastIndex: 6, Committed: 5, Confirmed: true}.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		h, err := Decode(data)
		if err != nil {
			return
		}
		if again, err := Decode(h.Encode()); err != nil || !bytes.Equal(again.Encode(), h.Encode()) {
			t.Errorf("Decode(Encode(%+v)) = %+v, %v", h, again, err)
		}
	})
}
