package cluster

import (
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
)

func TestStartingNodeRejectsRPCs(t *testing.T) {
	c := &rpcHandler{}
	never := func(replica.DirectoryID) bool { return false }
	for name, req := range map[string]peerRequest{
		"promise": {Promise: &promiseRequest{}}, "owned": {Report: &group.RebalanceRound{}}, "nothing": {},
	} {
		if a := c.handle(t.Context(), req, never); a.Rejected != "the node is starting" {
			t.Errorf("%s = %+v, want that it is starting", name, a)
		}
	}
	if got := c.clusterSize(); got != 1 {
		t.Errorf("nodes = %d, want 1", got)
	}
}
