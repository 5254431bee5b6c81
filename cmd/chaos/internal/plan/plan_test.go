package plan

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	tests := []struct {
		text string
		want []Fault
		err  string // substring of the error
	}{
		{"kill", []Fault{{"kill", Any, 2 * time.Second}}, ""},
		{"# drill\nfreeze owner 10s\n\npartition node-2 # alone", []Fault{{"freeze", Owner, 10 * time.Second}, {"partition", "node-2", 5 * time.Second}}, ""},
		{"grow 1s", []Fault{{"grow", ClusterWide, time.Second}}, ""},
		{"kill\nbreak any", nil, `line 2: unknown fault "break"`},
		{"disk-lost majority", nil, "destroys data"},
		{"restart-all node-1", nil, "whole cluster"},
	}
	for _, test := range tests {
		got, err := Parse(strings.NewReader(test.text))
		if test.err != "" {
			if err == nil || !strings.Contains(err.Error(), test.err) {
				t.Errorf("Parse(%q) = %v, want an error with %q", test.text, err, test.err)
			}
			continue
		}
		if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("Parse(%q) = %v, %v, want %v", test.text, got, err, test.want)
		}
	}
}

// ParseLine parses the output of Fault.String back into the same fault.
func TestString(t *testing.T) {
	generator := NewGenerator(1, Kinds())
	for range generator.Len() {
		f, _ := generator.Next()
		again, err := ParseLine(f.String())
		if err != nil || again != f {
			t.Errorf("ParseLine(%q) = %v, %v, want the same", f, again, err)
		}
	}
}

// The fault sequence is deterministic and starts with one fault of each kind. No fault repeats until
// all have been used.
func TestGenerator(t *testing.T) {
	one, same, other := NewGenerator(1, Kinds()), NewGenerator(1, Kinds()), NewGenerator(2, Kinds())
	seen := make(map[string]int)
	differs := false
	for i := range one.Len() {
		f, _ := one.Next()
		if again, _ := same.Next(); again != f {
			t.Fatalf("fault %d of seed 1 is %v and %v", i, f, again)
		}
		another, _ := other.Next()
		differs = differs || another != f
		seen[f.Kind+string(f.Victims)]++
		if i == len(Kinds())-1 && len(seen) != len(Kinds()) {
			t.Errorf("the first %d faults are of %d kinds", i+1, len(seen))
		}
	}
	if len(seen) != one.Len() || !differs {
		t.Errorf("%d different faults of %d; seeds differ: %v", len(seen), one.Len(), differs)
	}
	if _, ok := NewGenerator(1, nil).Next(); ok {
		t.Error("an empty generator returned a fault")
	}
}

// Successive faults pick different nodes. The Owner selector picks the shard owner if it is known.
func TestPick(t *testing.T) {
	nodes := []string{"a", "b", "c", "d"}
	tests := []struct {
		who   VictimSelector
		turn  int
		owner string
		want  string
	}{
		{Any, 1, "", "b"},
		{Any, 6, "", "c"},
		{Majority, 3, "", "dab"},
		{All, 4, "", "abcd"},
		{Owner, 1, "c", "c"},
		{Owner, 2, "", "c"},
		{ClusterWide, 1, "", ""},
		{"d", 1, "", "d"},
	}
	for _, test := range tests {
		if got, err := test.who.Pick(nodes, test.turn, test.owner); err != nil || strings.Join(got, "") != test.want {
			t.Errorf("%s.Pick() in turn %d = %v, %v, want %s", test.who, test.turn, got, err, test.want)
		}
	}
	if _, err := VictimSelector("e").Pick(nodes, 0, ""); err == nil {
		t.Error("Pick() of e has no error: there is no such node")
	}
}
