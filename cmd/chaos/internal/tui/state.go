package tui

import "time"

// State is a snapshot of a run's progress.
type State struct {
	Title string
	At    time.Duration // since the start of the run
	Phase string        // current fault or phase
	Nodes []Node
	// SinceResponse is the time since each shard's last response.
	SinceResponse []time.Duration
	Traffic       []Traffic // one entry per sampling interval
	Faults        []string  // completed faults
	Violations    []string
}

// Node is the displayed state of a node.
type Node struct {
	Name     string
	Owned    int  // number of shards
	Affected bool // by the current fault
}

// Traffic summarizes the operations of one sampling interval.
type Traffic struct {
	Length                  time.Duration
	Done, Rejected, Unknown int
	P50, P99                time.Duration
}

// sumTraffic combines the last samples. Each quantile is the maximum over them.
func sumTraffic(traffic []Traffic, samples int) (all Traffic) {
	for _, t := range traffic[max(0, len(traffic)-samples):] {
		all.Length += t.Length
		all.Done += t.Done
		all.Rejected += t.Rejected
		all.Unknown += t.Unknown
		all.P50, all.P99 = max(all.P50, t.P50), max(all.P99, t.P99)
	}
	return all
}

// rate returns the operations per second.
func (t Traffic) rate() float64 {
	if t.Length <= 0 {
		return 0
	}
	return float64(t.Done+t.Rejected+t.Unknown) / t.Length.Seconds()
}
