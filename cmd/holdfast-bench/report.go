package main

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

// report prints the results of a benchmark, with one session per build.
func report(out io.Writer, b benchmark, sessions []*session) error {
	var table texttable.Table
	if len(sessions[0].trials) > 0 {
		table.Add("LOAD", "BUILD", "CLIENTS", "OPS/S", "FAILED", "P50", "P99", "MAX", "CPU/OP", "RATIO TO FIRST BUILD")
	}
	for i, first := range sessions[0].trials {
		for load, l := range first.loads {
			for _, s := range sessions {
				table.Add(append([]any{l.name, filepath.Base(s.node), l.clients}, summarize(s.trials[i], first, load)...)...)
			}
		}
	}
	for _, s := range sessions {
		for _, f := range s.figures {
			table.Add(f.name, filepath.Base(s.node), f.value)
		}
	}
	if _, err := fmt.Fprintf(out, "\n%s: %s\n", b.name, b.about); err != nil {
		return err
	}
	return table.Write(out)
}

// summarize returns the medians over the rounds of one load, except for the failures and the longest latency,
// which cover all rounds. The ratio compares the CPU time within each round, and is followed by its range.
func summarize(t, first *trial, load int) []any {
	var rates, ratios []float64
	var p50, p99, cpu []time.Duration
	failed, longest := 0, time.Duration(0)
	for i, r := range t.rounds {
		s := r.samples[load]
		rates = append(rates, float64(len(s.latencies))/r.length.Seconds())
		p50, p99 = append(p50, median(s.latencies)), append(p99, quantile(s.latencies, 0.99))
		failed, longest = failed+s.failed, max(longest, quantile(s.latencies, 1))
		cpu = append(cpu, r.cpuPerOperation())
		ratios = append(ratios, r.cpuPerOperation().Seconds()/first.rounds[i].cpuPerOperation().Seconds())
	}
	cells := []any{fmt.Sprintf("%.0f", median(rates)), failed, rounded(median(p50)), rounded(median(p99)), rounded(longest)}
	if load > 0 {
		return append(cells, "", "")
	}
	ratio := ""
	if t != first {
		ratio = fmt.Sprintf("%.2f (%.2f to %.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
	}
	return append(cells, rounded(median(cpu)), ratio)
}

// rounded keeps three significant digits.
func rounded(d time.Duration) time.Duration {
	unit := time.Duration(1)
	for d/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit)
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
