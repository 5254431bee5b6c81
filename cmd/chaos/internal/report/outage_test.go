package report

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

func call(shard, started, ended int, outcome workload.Outcome) workload.Op {
	return workload.Op{
		Object: "Counter/000000000000000" + string(rune('0'+shard)) + "00", Outcome: outcome,
		Start: time.Duration(started) * time.Second, End: time.Duration(ended) * time.Second,
	}
}

// An outage lasts while some client waits and no client gets a response from the shard.
func TestOutages(t *testing.T) {
	const done, unknown, rejected = workload.Done, workload.Unknown, workload.Rejected
	tests := []struct {
		name  string
		calls []workload.Op
		want  []Outage
	}{
		{"responses", []workload.Op{call(0, 0, 1, done), call(0, 20, 21, done)}, nil},
		{"a slow response", []workload.Op{call(0, 0, 1, done), call(0, 5, 15, done)}, []Outage{{0, 5 * time.Second, 15 * time.Second}}},
		{"others get responses meanwhile", []workload.Op{call(0, 0, 10, unknown), call(0, 4, 6, done), call(0, 9, 11, done)}, nil},
		{"rejections", []workload.Op{call(0, 1, 2, rejected), call(0, 3, 4, rejected), call(0, 8, 9, done)}, []Outage{{0, 1 * time.Second, 9 * time.Second}}},
		{"no response any more", []workload.Op{call(1, 1, 2, done), call(1, 3, 13, unknown)}, []Outage{{1, 3 * time.Second, 13 * time.Second}}},
		{"another shard", []workload.Op{call(0, 0, 9, done), call(1, 1, 2, done)}, []Outage{{0, 0, 9 * time.Second}}},
	}
	for _, test := range tests {
		if got := Outages(test.calls, 2, 6*time.Second); !slices.Equal(got, test.want) {
			t.Errorf("%s: Outages() = %v, want %v", test.name, got, test.want)
		}
	}
}

// An outage is expected only if a fault broke the quorum.
func TestExpectedOutage(t *testing.T) {
	g := Outage{0, 10 * time.Second, 20 * time.Second}
	fault := Fault{Start: 9 * time.Second, Undone: 15 * time.Second, Recovered: 19 * time.Second}
	for serving, want := range map[bool]bool{true: false, false: true} {
		fault.Serving = serving
		if got := Expected(g, []Fault{fault}, 2*time.Second); got != want {
			t.Errorf("Expected() with serving %v = %v, want %v", serving, got, want)
		}
	}
	if Expected(g, []Fault{fault}, 0) {
		t.Error("an outage that continues after recovery is expected")
	}
}

// A waiting request counts toward an outage only if it was sent to a healthy node.
func TestWaitAtFrozenNodeIsNoOutage(t *testing.T) {
	for node, want := range map[string]int{"frozen": 0, "well": 1} {
		history := []workload.Op{call(0, 2, 12, workload.Unknown), call(0, 13, 14, workload.Done)}
		history[0].Node = node
		r := &Result{Shards: 2, Faults: []Fault{{Nodes: []string{"frozen"}, Serving: true, Start: time.Second, Undone: 12 * time.Second}}}
		if r.CheckOutages(history, 10*time.Second); len(r.Exceeded) != want {
			t.Errorf("waiting at a node that is %s: missed %q, want %d", node, r.Exceeded, want)
		}
	}
}
