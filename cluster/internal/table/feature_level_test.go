package table

import (
	"strings"
	"testing"
)

func TestRaiseLevel(t *testing.T) {
	table := &Table{}
	if reason := testForm().apply(table); reason != "" {
		t.Fatal(reason)
	}
	directory := table.Nodes["a"].DirectoryID
	for _, test := range []struct {
		level       int
		directories []string
		want        int
	}{
		{2, nil, 1}, {2, []string{strings.Repeat("0", len(directory))}, 1}, {2, []string{"x", directory}, 2}, {1, []string{directory}, 2},
	} {
		reason := (&RaiseFeatureLevel{Level: test.level, Directories: test.directories}).apply(table)
		if table.FeatureLevel != test.want ||
			(reason == "") != (test.directories != nil && test.directories[len(test.directories)-1] == directory) {
			t.Errorf("raise to %d with %v: level %d, %q, want level %d", test.level, test.directories, table.FeatureLevel, reason, test.want)
		}
	}
	if reason := (&JoinNode{Node: "b", FeatureLevel: 1, DirectoryID: strings.Repeat("0", len(directory))}).apply(table); !strings.Contains(reason,
		"reads feature level 1") {
		t.Errorf("the join of a node of level 1: %q, want a rejection", reason)
	}
}
