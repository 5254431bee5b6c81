package cmd

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/transport/peers"
)

func TestClasses(t *testing.T) {
	node := newFakeNode(t, http.StatusOK, peers.ClassList{
		Classes: []peers.ClassStatus{
			{Name: "Member", IDName: "Profile", Version: 1, Objects: 1204, Nodes: []string{"a", "b"}},
			{Name: "Visits", IDName: "Visits", Objects: 87, Nodes: []string{}},
		},
		Unreachable: []string{"c"}, Uncounted: 2,
	})
	const want = `NAME    VERSION  OBJECTS  NODES
Member  1        1204     a,b
Visits  -        87       -
`
	code, stdout, stderr := runCommand(t, nil, "classes", "--admin", node.address())
	if code != 0 || stdout != want || !strings.Contains(stderr, "No response from c.") || !strings.Contains(stderr, "2 shards") {
		t.Errorf("classes = %d, %q, and prints\n%s\nwant\n%s", code, stderr, stdout, want)
	}
	if code, stdout, _ := runCommand(t, nil, "classes", "-o", "json", "--admin",
		node.address()); code != 0 || !strings.Contains(stdout, `"uncounted_shards": 2`) {
		t.Errorf("classes -o json = %d, %s", code, stdout)
	}
}

// Each delete request carries the number of remaining objects that the previous response reported.
func TestDeleteClass(t *testing.T) {
	node := newFakeNode(t, http.StatusOK, peers.ClassDeletionProgress{Class: "Visits", Deleted: 80, Left: 7},
		peers.ClassDeletionProgress{Class: "Visits", Deleted: 7})
	code, stdout, stderr := runCommand(t, nil, "classes", "delete", "Visits", "--objects", "87", "--admin", node.address())
	if want := "Visits: deleted all 87 objects.\n"; code != 0 || stdout != want {
		t.Errorf("classes delete = %d, %q, %q; want %q", code, stdout, stderr, want)
	}
	if want := []string{"POST /api/v1/classes/Visits/delete?objects=87", "POST /api/v1/classes/Visits/delete?objects=7"}; !slices.Equal(node.requests, want) {
		t.Errorf("requests = %q, want %q", node.requests, want)
	}
	for _, args := range [][]string{{"Visits"}, {"--objects", "3"}, {"Visits", "--objects", "-3"}} {
		if code, _, stderr := runCommand(t, nil,
			append([]string{"classes", "delete"}, args...)...); code != exitUsage || !strings.Contains(stderr, "--objects") {
			t.Errorf("classes delete %q = %d, %q, want %d and a usage message", args, code, stderr, exitUsage)
		}
	}
}
