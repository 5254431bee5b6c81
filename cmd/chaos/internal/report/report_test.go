package report

import (
	"bytes"
	"encoding/xml"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

func brokenRun() (*Result, []workload.Op) {
	history := []workload.Op{call(0, 1, 2, workload.Done), call(1, 3, 9, workload.Unknown), call(1, 9, 10, workload.Done)}
	for i := range history {
		history[i].Number = i
		history[i].Request = "POST /<script>alert(1)</script>"
	}
	r := &Result{
		Start: time.Unix(0, 0).UTC(), Length: 12 * time.Second, Seed: 7, Target: "3 processes", Shards: 2,
		Faults:    []Fault{{What: "kill owner 2s", Nodes: []string{"node-1"}, Serving: true, Start: 3 * time.Second, Undone: 5 * time.Second, Recovered: 9 * time.Second}},
		Skipped:   []SkippedItem{{"clock", "not here"}},
		Samples:   []ShardOwnersSample{{At: 0, Owners: []string{"node-1", "node-2"}}, {At: 4 * time.Second, Owners: []string{"", "node-2"}}},
		Anomalies: []workload.Anomaly{{Workload: "counter", Object: history[1].Object, Text: "number 1 was returned twice", Ops: []int{0, 1}}},
	}
	r.Decide()
	return r, history
}

// The page shows the violation and its context, escapes client data, and loads no external
// resource.
func TestPage(t *testing.T) {
	r, history := brokenRun()
	var page strings.Builder
	if err := r.WriteHTML(&page, history); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"a guarantee was violated", "number 1 was returned twice", "kill owner 2s", "node-1 owns 1 of 2 shards", "shard 1: unavailable for 7s", "not here"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page does not contain %q", want)
		}
	}
	for _, not := range []string{"<script>alert", "src=\"http", "href=\"http", "url(", "ZgotmplZ"} {
		if strings.Contains(page.String(), not) {
			t.Errorf("the page has %q", not)
		}
	}
}

func TestText(t *testing.T) {
	r, history := brokenRun()
	var text strings.Builder
	if err := r.WriteText(&text, history); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"VIOLATED counter", "seed 7", "verdict 1: a guarantee was violated"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the text does not contain %q:\n%s", want, &text)
		}
	}
}

func TestJUnit(t *testing.T) {
	r, _ := brokenRun()
	var out bytes.Buffer
	if err := r.WriteJUnit(&out, []string{"counter", "chat"}); err != nil {
		t.Fatal(err)
	}
	var suite struct {
		Tests    int `xml:"tests,attr"`
		Failures int `xml:"failures,attr"`
		Skipped  int `xml:"skipped,attr"`
	}
	if err := xml.Unmarshal(out.Bytes(), &suite); err != nil {
		t.Fatal(err)
	}
	if suite.Tests != 5 || suite.Failures != 1 || suite.Skipped != 1 {
		t.Errorf("the suite has %+v, want 5 tests, one failed and one skipped\n%s", suite, &out)
	}
}

func TestVerdict(t *testing.T) {
	for want, r := range map[Verdict]Result{
		Passed:        {},
		Violated:      {Anomalies: make([]workload.Anomaly, 1), Exceeded: []string{"x"}, Untested: []string{"x"}},
		LimitExceeded: {Exceeded: []string{"x"}},
		Inconclusive:  {Exceeded: []string{"x"}, Untested: []string{"x"}},
	} {
		if r.Decide(); r.Verdict != want {
			t.Errorf("Decide() = %v, want %v", r.Verdict, want)
		}
	}
}

// A run without any operations still produces an HTML report.
func TestEmpty(t *testing.T) {
	r := &Result{Untested: []string{"the cluster did not form"}}
	r.Decide()
	if err := r.WriteHTML(io.Discard, nil); err != nil {
		t.Error(err)
	}
}

// The report relates an operation to a fault that starts just after it, rather than to an earlier fault.
func TestWhen(t *testing.T) {
	r := &Result{Faults: []Fault{
		{What: "kill any 2s", Nodes: []string{"node-1"}, Start: 2 * time.Second, Undone: 4 * time.Second},
		{What: "freeze node-2 1s", Nodes: []string{"node-2"}, Start: 10 * time.Second, Undone: 11 * time.Second},
	}}
	for at, want := range map[time.Duration]string{
		time.Second / 2:                      "",
		1500 * time.Millisecond:              "500ms before fault 1, kill any 2s (node-1)",
		3 * time.Second:                      "1s into fault 1, kill any 2s (node-1)",
		5 * time.Second:                      "1s after fault 1, kill any 2s (node-1)",
		9*time.Second + 500*time.Millisecond: "500ms before fault 2, freeze node-2 1s",
	} {
		if got := r.when(at); got != want {
			t.Errorf("when(%v) = %q, want %q", at, got, want)
		}
	}
}

// Ownership changes are classified as elections or handovers.
func TestMoves(t *testing.T) {
	r := &Result{
		Length: 20 * time.Second, Faults: []Fault{{What: "kill any", Nodes: []string{"a"}, Start: 2 * time.Second, Undone: 4 * time.Second}},
		Samples: []ShardOwnersSample{
			{0, []string{"a", "b"}},
			{2 * time.Second, []string{"", "b"}},
			{3 * time.Second, []string{"b", "b"}},
			{15 * time.Second, []string{"a", "b"}},
		},
	}
	boxes := r.moveLane().Boxes
	if len(boxes) != 2 || boxes[0].Class != "elected" || boxes[1].Class != "moved" {
		t.Errorf("the moves are %+v, want one by an election and one planned", boxes)
	}
}

func TestSinceResponse(t *testing.T) {
	lastResponse := make([]time.Duration, 2)
	SinceResponse([]workload.Op{call(0, 1, 2, workload.Done)}, lastResponse, 3*time.Second)
	got := SinceResponse([]workload.Op{call(0, 2, 4, workload.Unknown)}, lastResponse, 5*time.Second)
	if got[0] != 3*time.Second || got[1] != 0 {
		t.Errorf("SinceResponse() = %v, want 3s for the used shard and 0 for the unused one", got)
	}
}

// An undecided check makes the run inconclusive.
func TestUndecided(t *testing.T) {
	var r Result
	r.AddAnomalies([]workload.Anomaly{{Text: "the search did not end", Undecided: true}})
	if r.Decide(); r.Verdict != Inconclusive || !strings.Contains(r.Conclusion(), "the search did not end") {
		t.Errorf("the conclusion is %q, want inconclusive with the reason", r.Conclusion())
	}
}
