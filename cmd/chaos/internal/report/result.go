package report

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

// Verdict is the overall result of a run. Its value is the program's exit code.
type Verdict int

// The possible verdicts of a run.
const (
	Passed        Verdict = iota // all guarantees held
	Violated                     // a guarantee was violated
	LimitExceeded                // all guarantees held, but an availability limit was exceeded
	Inconclusive                 // the cluster did not start, a fault or check failed to run, or the run was interrupted
)

// String implements fmt.Stringer.
func (v Verdict) String() string {
	return [...]string{"all guarantees held", "a guarantee was violated", "an availability limit was exceeded", "inconclusive"}[v]
}

// Result describes a run, apart from its operation history. Points in time are offsets from Start.
type Result struct {
	Start   time.Time     `json:"start"`
	Length  time.Duration `json:"length"`
	Seed    uint64        `json:"seed"`
	Target  string        `json:"target"` // description of the cluster
	Machine string        `json:"machine"`
	Shards  int           `json:"shards"`
	// Flags holds the command-line flags, for replay.
	Flags   map[string][]string `json:"flags"`
	Verdict Verdict             `json:"verdict"`
	Stats   Stats               `json:"stats"`

	Faults    []Fault             `json:"faults"`
	Skipped   []SkippedItem       `json:"skipped"`
	Anomalies []workload.Anomaly  `json:"anomalies"`
	Exceeded  []string            `json:"exceeded"` // exceeded availability limits
	Untested  []string            `json:"untested"` // reasons why the run is inconclusive
	Samples   []ShardOwnersSample `json:"samples"`
}

// New returns the result of a run that begins now, on this machine.
func New(target string, seed uint64) *Result {
	machine := fmt.Sprintf("%s/%s, %d processors", runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	return &Result{Start: time.Now(), Seed: seed, Target: target, Machine: machine}
}

// Fault records an injected fault.
type Fault struct {
	What      string          `json:"what"`  // the fault as a line of a schedule file
	Nodes     []string        `json:"nodes"` // empty for a cluster-wide fault
	Serving   bool            `json:"serving"`
	Start     time.Duration   `json:"start"`
	Undone    time.Duration   `json:"undone"`
	Recovered time.Duration   `json:"recovered"` // 0 if the cluster did not recover in time
	Error     string          `json:"error,omitempty"`
	Endpoints []EndpointStats `json:"endpoints"`
}

// String summarizes the fault and the recovery.
func (f Fault) String() string {
	recovery := "did not recover in time"
	if f.Recovered > 0 {
		recovery = "recovered after " + brief(f.Recovered-f.Undone)
	}
	return fmt.Sprintf("%s  %s: %s", brief(f.Start), f.name(), recovery)
}

func (f Fault) name() string {
	affected := strings.Join(f.Nodes, ", ")
	if affected == "" || strings.Contains(f.What, affected) {
		return f.What
	}
	return f.What + " (" + affected + ")"
}

// SkippedItem is a fault, workload or check that did not run.
type SkippedItem struct {
	What string `json:"what"`
	Why  string `json:"why"`
}

// ShardOwnersSample holds the owner of each shard at one time, or "" if it had no known owner.
type ShardOwnersSample struct {
	At     time.Duration `json:"at"`
	Owners []string      `json:"owners"`
}

// Check reads the final state, checks the history and computes statistics. The clients must have
// stopped.
func (r *Result) Check(ctx context.Context, use *workload.Run, workloads []workload.Workload) {
	if err := use.Read(ctx); err != nil {
		r.Untested = append(r.Untested, err.Error())
	}
	r.Length = use.Now()
	var used []workload.Workload
	for _, w := range workloads {
		if err := use.Missing(w.Name()); err != nil {
			r.Skipped = append(r.Skipped, SkippedItem{What: w.Name(), Why: err.Error()})
			continue
		}
		used = append(used, w)
	}
	history := use.History()
	r.computeStats(history)
	for _, w := range used {
		if !slices.ContainsFunc(history, func(o workload.Op) bool { return o.Workload == w.Name() && o.OK() && !o.Final }) {
			r.Untested = append(r.Untested, "no operation of the workload "+w.Name()+" succeeded")
		}
	}
	if len(used) == 0 {
		r.Untested = append(r.Untested, "the nodes lack the classes of every workload")
	}
	r.AddAnomalies(workload.Check(used, history))
}

// AddAnomalies records the results of checks. An undecided check makes the run inconclusive.
func (r *Result) AddAnomalies(anomalies []workload.Anomaly) {
	for _, a := range anomalies {
		if a.Undecided {
			r.Untested = append(r.Untested, fmt.Sprintf("%s, %s: %s", a.Workload, a.Object, a.Text))
		} else {
			r.Anomalies = append(r.Anomalies, a)
		}
	}
}

// Decide sets the verdict.
func (r *Result) Decide() {
	switch {
	case len(r.Anomalies) > 0:
		r.Verdict = Violated
	case len(r.Untested) > 0:
		r.Verdict = Inconclusive
	case len(r.Exceeded) > 0:
		r.Verdict = LimitExceeded
	default:
		r.Verdict = Passed
	}
}
