package workload

import (
	"context"
	"time"
)

// A Workload generates load and checks the results. It must not keep state between method calls:
// Check may run in another process, with only the history.
type Workload interface {
	// Name identifies the workload within a run.
	Name() string
	// Run sends requests until ctx ends. It is called concurrently, once for each client.
	Run(ctx context.Context, c *Client)
	// Read reads the final state for Check, after all clients have stopped and all faults are
	// undone.
	Read(ctx context.Context, c *Client) error
	// Check returns the violations in the workload's operations, which are sorted by Start.
	Check(history []Op) []Anomaly
}

// LiveChecker is a workload that can detect some violations during the run. Requests in flight
// appear in the history as [Unknown]. CheckLive must be fast, because it runs in the process that
// forwards packets between the nodes and could delay those packets.
type LiveChecker interface {
	CheckLive(history []Op) []Anomaly
}

// GuaranteeDescriber is a workload that states its guarantee in one sentence. Reports show that
// sentence with each violation.
type GuaranteeDescriber interface{ Guarantee() string }

// Outcome is the result of an operation as far as the client knows.
type Outcome string

// The possible outcomes of an operation.
const (
	Done     Outcome = "done"     // the object responded, possibly with a 4xx status
	Rejected Outcome = "rejected" // certainly not applied
	Unknown  Outcome = "unknown"  // applied once or not at all
)

// Op is an operation as its client observed it. Times are relative to the start of the run.
type Op struct {
	Number   int           `json:"number"` // zero-based, in order of completion
	Workload string        `json:"workload"`
	Client   int           `json:"client"`
	Node     string        `json:"node"`    // the node that the client was connected to
	Object   string        `json:"object"`  // class, and ID or name
	Request  string        `json:"request"` // method and path, or the name of a socket operation
	Body     string        `json:"body,omitempty"`
	Key      string        `json:"key,omitempty"` // Idempotency-Key
	Start    time.Duration `json:"start"`
	End      time.Duration `json:"end"` // when the client got a response or gave up
	Outcome  Outcome       `json:"outcome"`
	Status   int           `json:"status,omitempty"`
	Response string        `json:"response,omitempty"`
	Cause    string        `json:"cause,omitempty"`  // why the outcome is not Done
	Socket   bool          `json:"socket,omitempty"` // a WebSocket operation
	Final    bool          `json:"final,omitempty"`  // set if Workload.Read issued the operation
}

// OK reports whether the operation is Done and its status is below 300.
func (o Op) OK() bool { return o.Outcome == Done && o.Status < 300 }

// Anomaly is a violation of a guarantee.
type Anomaly struct {
	Workload  string `json:"workload"`
	Object    string `json:"object"`
	Guarantee string `json:"guarantee,omitempty"` // set if the workload is a GuaranteeDescriber
	Text      string `json:"text"`                // human-readable description
	Ops       []int  `json:"ops"`                 // numbers of the operations that show the violation
	// Undecided means that the check could not finish. Text then gives the reason.
	Undecided bool `json:"undecided,omitempty"`
	// Visualization is an optional HTML timeline of the operations.
	Visualization string `json:"visualization,omitempty"`
}
