package report

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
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
