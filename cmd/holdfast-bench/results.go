package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

// resultRow compares one result of Holdfast with its baseline.
type resultRow struct {
	name     string
	holdfast string
	other    string
	ratio    string
	goal     string
}

type resultTable struct {
	other string // name of the baseline, if any
	rows  []resultRow
}

func (t *resultTable) add(r resultRow) { t.rows = append(t.rows, r) }

func durations(what string, ours, theirs time.Duration, goal string) resultRow {
	return resultRow{
		name:     what,
		holdfast: ours.Round(time.Microsecond).String(),
		other:    theirs.Round(time.Microsecond).String(),
		ratio:    fmt.Sprintf("%.2f", ours.Seconds()/theirs.Seconds()),
		goal:     goal,
	}
}

func (t *resultTable) write(out io.Writer) error {
	if len(t.rows) == 0 {
		return nil
	}
	var columns texttable.Table
	for _, r := range append([]resultRow{{"benchmark", "holdfast", t.other, "ratio", "goal"}}, t.rows...) {
		if t.other == "" { // nothing to compare with
			columns.Add(r.name, r.holdfast, r.goal)
		} else {
			columns.Add(r.name, r.holdfast, r.other, r.ratio, r.goal)
		}
	}
	return columns.Write(out)
}

func median[T float64 | time.Duration](values []T) T { return quantile(values, 0.5) }

// quantile returns the given quantile of values, or 0 if there are none.
func quantile[T float64 | time.Duration](values []T, share float64) T {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(len(sorted)-1, int(share*float64(len(sorted))))]
}
