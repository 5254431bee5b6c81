package cmd

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
)

func nodeIDs(names ...string) []placement.NodeID {
	ids := make([]placement.NodeID, len(names))
	for i, name := range names {
		ids[i] = placement.NodeID(name)
	}
	return ids
}

// seenBy returns the overviews that a node reports at each stage of decommissioning node "n".
func seenBy(witness string) (leaving func(replicas int) cluster.Overview, left, stays, forgotten cluster.Overview) {
	overview := func(nodes ...cluster.NodeOverview) cluster.Overview {
		return cluster.Overview{SeenBy: placement.NodeID(witness), Nodes: append(nodes, cluster.NodeOverview{Name: "other", State: "in"})}
	}
	leaving = func(replicas int) cluster.Overview {
		return overview(cluster.NodeOverview{Name: "n", State: "leaving", Replicas: replicas})
	}
	return leaving, overview(cluster.NodeOverview{Name: "n", State: "left"}), overview(cluster.NodeOverview{
		Name:  "n",
		State: "in", Replicas: 2,
	}), overview()
}

func TestDecommissionWaiter(t *testing.T) {
	leaving, left, stays, forgotten := seenBy("other")
	ownLeaving, ownLeft, _, _ := seenBy("n")
	away := errors.New("connection refused")
	type response struct {
		seen cluster.Overview
		err  error
	}
	for _, tc := range []struct {
		name      string
		waitFor   string
		responses []response // the last one repeats
		want      error      // nil if all nodes should leave
		lines     int        // expected number of progress lines
	}{
		{"left", "n", []response{{leaving(3), nil}, {leaving(3), nil}, {leaving(1), nil}, {left, nil}}, nil, 2},
		{"forgotten", "n", []response{{leaving(3), nil}, {forgotten, nil}}, nil, 1},
		{"responding node restarts", "n", []response{{leaving(3), nil}, {err: away}, {err: away}, {left, nil}}, nil, 1},
		{"unreachable", "n", []response{{leaving(3), nil}, {err: away}}, away, 1},
		{"canceled", "n", []response{{leaving(3), nil}, {stays, nil}}, errRecommissioned, 1},
		{"stale overview", "n", []response{{stays, nil}, {leaving(3), nil}, {stays, nil}, {left, nil}}, nil, 1},
		{"node reports that it left", "n", []response{{ownLeaving(3), nil}, {ownLeft, nil}}, nil, 1},
		{"node reports no replicas", "n", []response{{ownLeaving(3), nil}, {ownLeaving(0), nil}}, nil, 1},
		{"load-balanced responses", "n", []response{{ownLeaving(0), nil}, {leaving(1), nil}, {ownLeaving(0), nil}, {left, nil}}, nil, 1},
		{"stale view of other nodes", "n,other", []response{{ownLeaving(3), nil}, {ownLeaving(0), nil}}, &staleViewError{"n"}, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out bytes.Buffer
				f := decommissionWaiter{progress: &out, clusterPoller: testPoller(func(context.Context) (cluster.Overview, error) {
					now := tc.responses[0]
					if len(tc.responses) > 1 {
						tc.responses = tc.responses[1:]
					}
					return now.seen, now.err
				})}
				all, err := f.wait(t.Context(), nodeIDs(strings.Split(tc.waitFor, ",")...))
				if want, ok := errors.AsType[*staleViewError](tc.want); ok {
					if got, ok := errors.AsType[*staleViewError](err); !ok || *got != *want {
						t.Errorf("wait = %+v, %v, want %v", all, err, want)
					}
				} else if !errors.Is(err, tc.want) || err == nil && (len(all) != 1 || all[0].State != "left") {
					t.Errorf("wait = %+v, %v, want %v", all, err, tc.want)
				}
				if lines := strings.Count(out.String(), "\n"); lines != tc.lines {
					t.Errorf("%d lines of progress, want %d:\n%s", lines, tc.lines, &out)
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		f := decommissionWaiter{clusterPoller: testPoller(func(context.Context) (cluster.Overview, error) { return leaving(3), nil })}
		if _, err := f.wait(ctx, nodeIDs("n")); err == nil || !strings.Contains(err.Error(), "continues") {
			t.Errorf("canceled wait = %v, want a note that the decommission continues", err)
		}
	})
}

func testPoller(overview func(context.Context) (cluster.Overview, error)) clusterPoller {
	l := newClusterPoller(&adminClient{})
	l.overview = overview
	return l
}
