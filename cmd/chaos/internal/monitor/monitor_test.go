package monitor

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/placement"
)

// node starts a server that returns view, or fails if view is nil.
func node(t *testing.T, view *cluster.Overview) *adminclient.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if view == nil {
			panic(http.ErrAbortHandler)
		}
		json.NewEncoder(w).Encode(view)
	}))
	t.Cleanup(server.Close)
	return adminclient.New(strings.TrimPrefix(server.URL, "http://"), "")
}

// The monitor skips a failed node and remembers the one that responded.
func TestSkipsFailedNode(t *testing.T) {
	view := &cluster.Overview{State: cluster.ConditionOK, Shards: []cluster.ShardOverview{{Owner: "b"}, {}}}
	nodes := []*adminclient.Client{node(t, nil), node(t, view)}
	c := New(func() []*adminclient.Client { return nodes })
	owners, err := c.Owners(t.Context())
	if err != nil || len(owners) != 2 || owners[0] != "b" || owners[1] != "" || c.preferred.Load() != 1 {
		t.Errorf("Owners() = %q, %v, and node %d is next; want b, no owner, and node 1", owners, err, c.preferred.Load())
	}
	if _, err := New(func() []*adminclient.Client { return nodes[:1] }).Overview(t.Context()); err == nil {
		t.Error("Overview() succeeded although no node responds")
	}
}

// WaitHealthy fails if any node or shard is unhealthy, and its error names them.
func TestWaitHealthy(t *testing.T) {
	up, down := cluster.NodeOverview{Name: "a", Alive: true, Responded: true}, cluster.NodeOverview{Name: "b", Alive: true}
	for _, test := range []struct {
		view  cluster.Overview
		lacks string
	}{
		{cluster.Overview{State: cluster.ConditionOK, Nodes: []cluster.NodeOverview{up, up}}, ""},
		{cluster.Overview{State: cluster.ConditionOK, Nodes: []cluster.NodeOverview{up}}, "1 of 1 nodes"},
		{cluster.Overview{State: cluster.ConditionOK, Nodes: []cluster.NodeOverview{up, up, down}}, "2 of 3 nodes"},
		{cluster.Overview{
			State: cluster.ConditionReduced, Nodes: []cluster.NodeOverview{up, up},
			Shards: []cluster.ShardOverview{{Shard: 7, State: cluster.ConditionReduced}},
		}, "shard 7 is reduced"},
	} {
		nodes := []*adminclient.Client{node(t, &test.view)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if test.lacks != "" {
			ctx, cancel = context.WithTimeout(t.Context(), pollInterval/2)
		}
		err := New(func() []*adminclient.Client { return nodes }).WaitHealthy(ctx, 2)
		cancel()
		if test.lacks == "" && err != nil || test.lacks != "" && (err == nil || !strings.Contains(err.Error(), test.lacks)) {
			t.Errorf("WaitHealthy() = %v, want %q", err, test.lacks)
		}
	}
}

func TestFullyReplicated(t *testing.T) {
	view := cluster.Overview{Nodes: make([]cluster.NodeOverview, 3), Shards: []cluster.ShardOverview{{Wanted: []placement.NodeID{"a", "b", "c"}}, {Wanted: []placement.NodeID{"a"}}}}
	if fullyReplicated(view) {
		t.Error("fullyReplicated() = true with one replica on three nodes")
	}
	view.Shards = view.Shards[:1]
	if !fullyReplicated(view) {
		t.Error("fullyReplicated() = false with three replicas on three nodes")
	}
}
