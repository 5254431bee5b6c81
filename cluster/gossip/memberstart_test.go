package gossip

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func TestStartEnded(t *testing.T) {
	began := time.Unix(1000, 0)
	member := func(start uint64, alive bool, directory byte, since time.Duration) Member {
		return Member{Node: "b", Start: start, Alive: alive, Directory: replica.DirectoryID{directory}, since: began.Add(since)}
	}
	for _, test := range []struct {
		name  string
		known []Member
		after time.Duration // since this node began to gossip
		want  bool
	}{
		{"alive", []Member{member(7, true, 1, 0)}, time.Hour, false},
		{"a later start", []Member{member(8, true, 1, 0)}, 0, true},
		{"a later start that is dead", []Member{member(8, false, 1, 0)}, 0, true},
		{"an earlier start", []Member{member(6, true, 1, 0)}, StartExpiry - 1, false},
		{"dead for a moment", []Member{member(7, false, 1, time.Minute)}, time.Minute + StartExpiry - 1, false},
		{"dead for long", []Member{member(7, false, 1, time.Minute)}, time.Minute + StartExpiry, true},
		{"not met yet", nil, StartExpiry - 1, false},
		{"not met for long", nil, StartExpiry, true},
		{"another directory of the name", []Member{member(8, true, 2, 0)}, StartExpiry - 1, false},
	} {
		m := &Members{started: began, known: make(map[string]Member)}
		for _, member := range test.known {
			m.known[gossipName(member.Node, member.Start)] = member
		}
		if got := m.StartEnded("b", replica.DirectoryID{1}, 7, began.Add(test.after)); got != test.want {
			t.Errorf("%s: startOver = %v, want %v", test.name, got, test.want)
		}
	}
}
