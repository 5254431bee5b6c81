package cmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// fakeStatefulSet simulates a cluster behind a round-robin address. A leaving node loses one
// replica per poll.
type fakeStatefulSet struct {
	nodes      []cluster.NodeOverview
	requests   int      // number of overviews served, which determines the next node to respond
	log        []string // membership changes
	reject     string   // node whose decommission is rejected
	failures   int      // number of upcoming requests that fail
	maxLeaving int      // maximum number of nodes leaving at once
	frozen     bool     // decommissions make no progress
}

func newFakeStatefulSet(names ...string) *fakeStatefulSet {
	r := &fakeStatefulSet{}
	for _, name := range names {
		r.nodes = append(r.nodes, cluster.NodeOverview{Name: placement.NodeID(name), State: "in", Replicas: 6})
	}
	return r
}

var errUnreachable = errors.New("connection refused")

func (r *fakeStatefulSet) overview(context.Context) (cluster.Overview, error) {
	if r.failures > 0 {
		r.failures--
		return cluster.Overview{}, errUnreachable
	}
	leaving := 0
	for i := range r.nodes {
		if n := &r.nodes[i]; n.State == "leaving" {
			leaving++
			switch {
			case r.frozen:
			case n.Replicas == 0:
				n.State = "left"
			default:
				n.Replicas--
			}
		}
	}
	r.maxLeaving = max(r.maxLeaving, leaving)
	r.requests++
	witness := r.nodes[r.requests%len(r.nodes)]
	o := cluster.Overview{SeenBy: witness.Name, Nodes: slices.Clone(r.nodes)}
	if witness.State == "left" { // a decommissioned node has a stale view
		for i := range o.Nodes {
			o.Nodes[i].State = "leaving"
			o.Nodes[i].Replicas = 0
		}
	}
	return o, nil
}

func (r *fakeStatefulSet) set(name placement.NodeID, verb, state string) (admin.DecommissionStatus, error) {
	for i := range r.nodes {
		if n := &r.nodes[i]; n.Name == name && n.State != "left" {
			if string(name) == r.reject && state == "leaving" {
				return admin.DecommissionStatus{}, &adminclient.ResponseError{Status: http.StatusConflict, Code: "rejected", Message: "Rejected: not this one."}
			}
			r.log = append(r.log, verb+" "+string(name))
			n.State = state
			return admin.DecommissionStatus{Node: name, State: state, Replicas: n.Replicas}, nil
		}
	}
	return admin.DecommissionStatus{}, &adminclient.ResponseError{Status: http.StatusNotFound, Code: "unknown_node"}
}

func (r *fakeStatefulSet) scaleDown(replicas int, force bool) (scaleDownCommand, *bytes.Buffer) {
	out := new(bytes.Buffer)
	return scaleDownCommand{
		clusterPoller: testPoller(r.overview), prefix: "h-", replicas: replicas, force: force, progress: out,
		decommission: func(_ context.Context, node placement.NodeID, _ bool) (admin.DecommissionStatus, error) {
			if r.failures > 0 {
				r.failures--
				return admin.DecommissionStatus{}, errUnreachable
			}
			return r.set(node, "decommission", "leaving")
		},
		recommission: func(_ context.Context, node placement.NodeID) (admin.DecommissionStatus, error) {
			return r.set(node, "recommission", "in")
		},
	}, out
}

func TestScaleDown(t *testing.T) {
	five := []string{"h-0", "h-1", "h-2", "h-3", "h-4"}
	twelve := []string{"h-0", "h-1", "h-2", "h-3", "h-9", "h-10", "h-11", "other"}
	for _, tc := range []struct {
		name     string
		nodes    []string
		replicas int
		force    bool
		prepare  func(*fakeStatefulSet)
		log      []string // expected membership changes
		want     string   // expected substring of the output or the error
		fails    bool
	}{
		{name: "two of five", nodes: five, replicas: 3, log: []string{"decommission h-4", "decommission h-3"}, want: "h-4, h-3: left the cluster"},
		{
			name: "highest number first", nodes: twelve, replicas: 4, log: []string{"decommission h-11", "decommission h-10", "decommission h-9"},
			want: "h-11, h-10, h-9: left",
		},
		{name: "nothing to do", nodes: five, replicas: 5, want: "h-5 or higher: there is nothing to do"},
		{name: "already smaller", nodes: five, replicas: 9, want: "nothing to do"},
		{name: "others' names", nodes: []string{"h-0", "h-1", "h-2", "h-03", "h-x", "h-3-4", "hh-7"}, replicas: 3, want: "nothing to do"},
		{name: "wrong prefix", nodes: []string{"a-0", "a-1", "a-7"}, replicas: 3, want: "the members are a-0, a-1, a-7", fails: true},
		{name: "too few would be left", nodes: five, replicas: 2, want: "2 of 5 nodes would be left", fails: true},
		{
			name: "forced", nodes: five, replicas: 2, force: true, log: []string{"decommission h-4", "decommission h-3", "decommission h-2"},
			want: "left the cluster",
		},
		{name: "nobody would be left", nodes: []string{"h-1", "h-2"}, replicas: 1, force: true, want: "no node would be left", fails: true},
		{
			name: "a later one is rejected", nodes: five, replicas: 3, prepare: func(r *fakeStatefulSet) { r.reject = "h-3" },
			log:  []string{"decommission h-4", "recommission h-4"},
			want: "not this one. (rejected, status 409, id ); rolled back: h-4", fails: true,
		},
		{
			name: "again after a time-out", nodes: five, replicas: 3, prepare: func(r *fakeStatefulSet) { r.nodes[4].State = "leaving" },
			log: []string{"decommission h-3"}, want: "h-4, h-3: left",
		},
		{
			name: "again at the end", nodes: five, replicas: 3,
			prepare: func(r *fakeStatefulSet) { r.nodes[4].State, r.nodes[3].State = "left", "leaving" }, want: "h-3: left",
		},
		{
			name: "again when all is done", nodes: five, replicas: 3,
			prepare: func(r *fakeStatefulSet) { r.nodes[4].State, r.nodes[3].State = "left", "left" }, want: "nothing to do",
		},
		{
			name: "temporarily unreachable", nodes: five, replicas: 3, prepare: func(r *fakeStatefulSet) { r.failures = 20 },
			log: []string{"decommission h-4", "decommission h-3"}, want: "left",
		},
		{name: "unreachable", nodes: five, replicas: 3, prepare: func(r *fakeStatefulSet) { r.failures = 1000 }, want: errUnreachable.Error(), fails: true},
		{
			name: "no progress", nodes: five, replicas: 3, prepare: func(r *fakeStatefulSet) { r.frozen = true },
			log: []string{"decommission h-4", "decommission h-3"}, want: "the decommission continues; run this again", fails: true,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newFakeStatefulSet(tc.nodes...)
				if tc.prepare != nil {
					tc.prepare(r)
				}
				d, out := r.scaleDown(tc.replicas, tc.force)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				_, err := d.run(ctx)
				if (err != nil) != tc.fails || !slices.Equal(r.log, tc.log) || !strings.Contains(fmt.Sprint(out, err), tc.want) {
					t.Errorf("scale-down = %v, %q, changes %q, want %q in it, changes %q", err, out, r.log, tc.want, tc.log)
				}
				if err == nil && r.maxLeaving < len(tc.log) {
					t.Errorf("%d nodes left at a time, want all %d: no data shall move twice", r.maxLeaving, len(tc.log))
				}
			})
		})
	}
}

func TestScaleDownCommand(t *testing.T) {
	o := overviewOf(cluster.ConditionOK)
	o.Nodes[1].State = "in"
	node := newFakeNode(t, http.StatusOK, o)
	code, stdout, stderr := runCommand(t, nil, "scale-down", "--prefix", "n", "--replicas", "3", "--admin", node.address())
	if code != exitFailure || !strings.Contains(stderr,
		"without n3, 2 of 3 nodes would be left") || stdout != "" || len(node.requests) != 1 {
		t.Errorf("scale-down of three = %d, %q, %q, requests %q, want a rejection before any change", code, stdout, stderr, node.requests)
	}
	code, stdout, _ = runCommand(t, nil, "scale-down", "--prefix", "n", "--replicas", "4", "--admin", node.address())
	if code != 0 || !strings.Contains(stdout, "nothing to do") {
		t.Errorf("scale-down with nothing to do = %d, %q", code, stdout)
	}
	code, stdout, _ = runCommand(t, nil, "scale-down", "--prefix", "n", "--replicas", "4", "-o", "json", "--admin", node.address())
	var done scaleDownResult
	if err := json.Unmarshal([]byte(stdout), &done); code != 0 || err != nil || done.Nodes == nil || len(done.Nodes) != 0 {
		t.Errorf("scale-down -o json with nothing to do = %d, %q, %v", code, stdout, err)
	}
	for _, args := range [][]string{
		{},
		{"--prefix", "n"},
		{"--replicas", "3"},
		{"--prefix", "n/", "--replicas", "3"},
		{"--prefix", "n", "--replicas", "-1"},
		{"--prefix", "n", "--replicas", "3", "--timeout", "0s"},
		{"--prefix", "n", "--replicas", "3", "n4"},
	} {
		if code, _, stderr := runCommand(t, nil, append([]string{"scale-down"}, args...)...); code != exitUsage {
			t.Errorf("scale-down %v = %d, %q, want %d", args, code, stderr, exitUsage)
		}
	}
}
