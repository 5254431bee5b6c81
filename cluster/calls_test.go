package cluster

import (
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func TestCallsOfAStartingNode(t *testing.T) {
	c := &calls{}
	nobody := func(replica.DirectoryID) bool { return false }
	for name, q := range map[string]peerRequest{
		"promise": {Promise: &promiseRequest{}}, "owned": {Owned: &group.Look{}}, "nothing": {},
	} {
		if a := c.answer(t.Context(), q, nobody); a.Refused != "the node is starting" {
			t.Errorf("%s = %+v, want that it is starting", name, a)
		}
	}
	if got := c.nodes(); got != 1 {
		t.Errorf("nodes = %d, want 1", got)
	}
}
