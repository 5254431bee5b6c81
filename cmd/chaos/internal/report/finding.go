package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

// maxEvidence limits the operations listed for each anomaly.
const maxEvidence = 40

type workloadFindings struct {
	Workload string
	Text     string    // the violated guarantee
	First    []finding // the earliest findings, shown expanded
	Rest     []finding
}

// Count returns the number of findings.
func (p workloadFindings) Count() int { return len(p.First) + len(p.Rest) }

const expandedFindings = 2

// finding is an anomaly with the operations that show it.
type finding struct {
	workload.Anomaly

	Number   int // position in chronological order, starting at 1
	At       time.Duration
	When     string // describes At relative to the nearest fault
	Evidence []workload.Op
	More     int
}

// groupFindings groups findings by workload, in order of first appearance.
func groupFindings(found []finding) (all []workloadFindings) {
	for _, f := range found {
		i := slices.IndexFunc(all, func(p workloadFindings) bool { return p.Workload == f.Workload })
		if i < 0 {
			i = len(all)
			all = append(all, workloadFindings{Workload: f.Workload, Text: f.Guarantee})
		}
		if p := &all[i]; len(p.First) < expandedFindings {
			p.First = append(p.First, f)
		} else {
			p.Rest = append(p.Rest, f)
		}
	}
	return all
}

// findings adds the cited operations and the nearest fault to each anomaly.
func (r *Result) findings(history []workload.Op) []finding {
	byNumber := make(map[int]workload.Op, len(history))
	for _, o := range history {
		byNumber[o.Number] = o
	}
	all := make([]finding, len(r.Anomalies))
	for i, a := range r.Anomalies {
		f := finding{Anomaly: a}
		for _, number := range a.Ops {
			if o, ok := byNumber[number]; ok {
				f.Evidence = append(f.Evidence, o)
			}
		}
		slices.SortFunc(f.Evidence, func(a, b workload.Op) int { return cmp.Compare(a.Start, b.Start) })
		for _, o := range f.Evidence {
			if f.At == 0 || !o.Final { // a final read does not show when the data was lost
				f.At = o.Start
			}
		}
		if len(f.Evidence) == 2 {
			f.At = f.Evidence[0].Start // of two conflicting operations, the first is typically the lost write
		}
		f.When = r.when(f.At)
		if f.More = len(f.Evidence) - maxEvidence; f.More > 0 {
			f.Evidence = f.Evidence[f.More:] // the last operations matter most
		}
		all[i] = f
	}
	// Sort findings by time. Findings that cite no operation have no time and go last.
	slices.SortStableFunc(all, func(a, b finding) int {
		return cmp.Or(cmp.Compare(min(len(b.Evidence), 1), min(len(a.Evidence), 1)), cmp.Compare(a.At, b.At))
	})
	for i := range all {
		all[i].Number = i + 1
	}
	return all
}

// when describes a time relative to a nearby fault. It prefers a fault that started just after that
// time, because lost writes are typically made just before the owner fails.
func (r *Result) when(at time.Duration) string {
	const soon = time.Second
	text := ""
	for i, f := range r.Faults {
		switch {
		case f.Start > at+soon:
			return text
		case f.Start > at:
			return fmt.Sprintf("%s before fault %d, %s", brief(f.Start-at), i+1, f.name())
		case f.Undone >= at:
			return fmt.Sprintf("%s into fault %d, %s", brief(at-f.Start), i+1, f.name())
		default:
			text = fmt.Sprintf("%s after fault %d, %s", brief(at-f.Undone), i+1, f.name())
		}
	}
	return text
}
