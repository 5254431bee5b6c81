package report

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

// maxTextFindings limits the anomalies in the text report. The HTML and JSON reports list all of them.
const maxTextFindings = 10

func brief(d time.Duration) string {
	switch {
	case d >= 10*time.Second:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(100 * time.Microsecond).String()
}

// WriteText writes the report as plain text.
func (r *Result) WriteText(w io.Writer, history []workload.Op) error {
	var text strings.Builder
	faults := texttable.Table{{"AT", "FAULT", "NODES", "LONGEST OUTAGE", "RECOVERED AFTER", ""}}
	outages := r.outages(history, 0)
	for _, f := range r.Faults {
		recovery := "no"
		if f.Recovered > 0 {
			recovery = brief(f.Recovered - f.Undone)
		}
		faults.Add(brief(f.Start), f.What, strings.Join(f.Nodes, " "), brief(longestIn(outages, f)), recovery, f.Error)
	}
	if err := faults.Write(&text); err != nil {
		return err
	}
	for _, s := range r.Skipped {
		fmt.Fprintf(&text, "skipped %s: %s\n", s.What, s.Why)
	}
	c := r.Stats
	fmt.Fprintf(&text, "\n%d operations in %s: %d done, %d rejected, %d unknown; p50 %s, p99 %s, max %s; seed %d\n",
		c.Ops, brief(r.Length), c.Done, c.Rejected, c.Unknown, brief(c.P50), brief(c.P99), brief(c.Max), r.Seed)
	_, err := io.WriteString(w, text.String()+r.Conclusion())
	return err
}

// Conclusion returns one line for each problem, followed by the verdict.
func (r *Result) Conclusion() string {
	var text strings.Builder
	for i, a := range r.Anomalies {
		if i == maxTextFindings {
			fmt.Fprintf(&text, "VIOLATED and %d more\n", len(r.Anomalies)-i)
			break
		}
		fmt.Fprintf(&text, "VIOLATED %s, %s: %s\n", a.Workload, a.Object, a.Text)
	}
	for _, m := range r.Exceeded {
		fmt.Fprintf(&text, "EXCEEDED %s\n", m)
	}
	for _, u := range r.Untested {
		fmt.Fprintf(&text, "UNTESTED %s\n", u)
	}
	fmt.Fprintf(&text, "verdict %d: %s\n", r.Verdict, r.Verdict)
	return text.String()
}

// longestIn returns the longest outage that overlaps a fault or its recovery.
func longestIn(outages []Outage, f Fault) (longest time.Duration) {
	end := max(f.Recovered, f.Undone)
	for _, g := range outages {
		if g.From < end && g.To > f.Start {
			longest = max(longest, g.Length())
		}
	}
	return longest
}

// WriteJUnit writes the report as JUnit XML, with a test case for each workload and fault.
func (r *Result) WriteJUnit(w io.Writer, workloads []string) error {
	type failure struct {
		Message string `xml:"message,attr"`
	}
	type testCase struct {
		Class   string    `xml:"classname,attr"`
		Name    string    `xml:"name,attr"`
		Time    float64   `xml:"time,attr"`
		Failure []failure `xml:"failure"`
		Skipped *failure  `xml:"skipped"`
	}
	suite := struct {
		XMLName  xml.Name   `xml:"testsuite"`
		Name     string     `xml:"name,attr"`
		Tests    int        `xml:"tests,attr"`
		Failures int        `xml:"failures,attr"`
		Skipped  int        `xml:"skipped,attr"`
		Time     float64    `xml:"time,attr"`
		Cases    []testCase `xml:"testcase"`
	}{Name: "holdfast-chaos", Time: r.Length.Seconds()}
	for _, name := range workloads {
		c := testCase{Class: "workload", Name: name, Time: r.Length.Seconds()}
		for _, a := range r.Anomalies {
			if a.Workload == name {
				c.Failure = append(c.Failure, failure{a.Object + ": " + a.Text})
			}
		}
		suite.Cases = append(suite.Cases, c)
	}
	for _, f := range r.Faults {
		c := testCase{Class: "fault", Name: f.What, Time: (max(f.Recovered, f.Undone) - f.Start).Seconds()}
		if f.Error != "" {
			c.Failure = append(c.Failure, failure{f.Error})
		}
		suite.Cases = append(suite.Cases, c)
	}
	limits := testCase{Class: "run", Name: "limits", Time: r.Length.Seconds()}
	for _, text := range append(append([]string{}, r.Exceeded...), r.Untested...) {
		limits.Failure = append(limits.Failure, failure{text})
	}
	suite.Cases = append(suite.Cases, limits)
	for _, s := range r.Skipped {
		suite.Cases = append(suite.Cases, testCase{Class: "skipped", Name: s.What, Skipped: &failure{s.Why}})
	}
	for _, c := range suite.Cases {
		suite.Tests++
		if len(c.Failure) > 0 {
			suite.Failures++
		}
		if c.Skipped != nil {
			suite.Skipped++
		}
	}
	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	encoder := xml.NewEncoder(w)
	encoder.Indent("", "  ")
	return encoder.Encode(suite)
}
