package report

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

// Stats summarizes a set of operations.
type Stats struct {
	Ops      int           `json:"ops"`
	Done     int           `json:"done"`
	Rejected int           `json:"rejected"`
	Unknown  int           `json:"unknown"`
	P50      time.Duration `json:"p50"` // latencies cover Done operations only
	P99      time.Duration `json:"p99"`
	Max      time.Duration `json:"max"`
}

// Count computes the statistics of a history.
func Count(history []workload.Op) (f Stats) {
	var took []time.Duration
	for _, o := range history {
		f.Ops++
		switch o.Outcome {
		case workload.Done:
			f.Done++
			if o.Request != "received" {
				took = append(took, o.End-o.Start)
			}
		case workload.Rejected:
			f.Rejected++
		case workload.Unknown:
			f.Unknown++
		}
	}
	if len(took) == 0 {
		return f
	}
	slices.Sort(took)
	f.P50, f.P99, f.Max = took[len(took)/2], took[len(took)*99/100], took[len(took)-1]
	return f
}

// EndpointStats summarizes the operations that clients sent to one node during a fault and its
// recovery. It covers WebSocket operations if Sockets is set, and HTTP requests otherwise.
type EndpointStats struct {
	Stats

	Node    string         `json:"node"`
	Sockets bool           `json:"sockets"`
	Causes  map[string]int `json:"causes"` // counts of failures by cause
}

func (r *Result) computeStats(history []workload.Op) {
	r.Stats = Count(history)
	for i := range r.Faults {
		f := &r.Faults[i]
		f.Endpoints = slices.Concat(endpointStats(history, f, false), endpointStats(history, f, true))
	}
}

func endpointStats(history []workload.Op, f *Fault, sockets bool) (all []EndpointStats) {
	byNode := make(map[string][]workload.Op)
	for _, o := range history {
		if o.Socket == sockets && !o.Final && o.Start >= f.Start && o.Start < max(f.Undone, f.Recovered) {
			byNode[o.Node] = append(byNode[o.Node], o)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		t := EndpointStats{Stats: Count(byNode[node]), Node: node, Sockets: sockets, Causes: make(map[string]int)}
		for _, o := range byNode[node] {
			if o.Outcome != workload.Done {
				t.Causes[o.Cause]++
			}
		}
		all = append(all, t)
	}
	return all
}

// WriteEndpointStats prints the statistics of each fault and endpoint as a table.
func (r *Result) WriteEndpointStats(w io.Writer) error {
	table := texttable.Table{{"STEP", "ENDPOINT", "OPS", "REJECTED", "UNKNOWN", "P50", "P99", "MAX", "CAUSES"}}
	for _, f := range r.Faults {
		for _, t := range f.Endpoints {
			if t.Sockets {
				t.Node += " (sockets)"
			}
			table.Add(f.What, t.Node, t.Ops, t.Rejected, t.Unknown, brief(t.P50), brief(t.P99), brief(t.Max), formatCauses(t.Causes))
		}
	}
	return table.Write(w)
}

// formatCauses lists causes, the most frequent first.
func formatCauses(causes map[string]int) string {
	names := slices.SortedFunc(maps.Keys(causes), func(a, b string) int {
		return cmp.Or(causes[b]-causes[a], strings.Compare(a, b))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%d %s", causes[name], name)
	}
	return strings.Join(names, ", ")
}
