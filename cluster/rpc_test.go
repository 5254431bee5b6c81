package cluster

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/internal/peerrpc"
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

func FuzzDecodeRPC(f *testing.F) {
	for _, v := range []any{
		peerRequest{Promise: &promiseRequest{Node: "a", Directory: "0011223344556677"}},
		peerRequest{Change: &group.MembershipChange{
			Shard: 1, Kind: 3, Replica: "a/0011223344556677/9", Ownership: 3, Configuration: 4,
			Round: group.RebalanceRound{Term: 2, Number: 1},
		}},
		peerResponse{Owned: []group.MembershipReport{
			{Shard: 1, Ownership: 7, Replicas: []raftlib.ReplicaReport{{ID: "a/0011223344556677/9", Voter: true}}},
		}},
	} {
		data, err := json.Marshal(v)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, v := range []any{new(peerRequest), new(peerResponse)} {
			if peerrpc.Decode(bytes.NewReader(data), v) != nil {
				continue
			}
			if _, err := json.Marshal(v); err != nil {
				t.Errorf("%q was decoded, but cannot be passed on: %v", data, err)
			}
		}
	})
}
