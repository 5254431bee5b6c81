package tui

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"charm.land/lipgloss/v2"
)

const (
	bars     = "▁▂▃▄▅▆▇█"
	margin   = 9 // width of the label column
	barCells = 24
	slow     = time.Second // a shard turns yellow after this long without a response
	silent   = 3 * time.Second
	recent   = 10 // number of recent samples that the statistics cover
)

type screenContent struct {
	width, height int
	lines         []string
}

// draw renders the state at the given terminal size.
func draw(s State, width, height int) string {
	p := &screenContent{width: width, height: height}
	bold, soft := lipgloss.NewStyle().Bold(true), lipgloss.NewStyle().Faint(true)
	p.add("%s  %s", bold.Render(s.At.Round(time.Second).String()), soft.Render(s.Title))
	p.add("%-*s%s", margin, "now", bold.Render(s.Phase))
	p.add("")
	const rest = 10 // lines reserved below the nodes
	shown := min(len(s.Nodes), max(1, height-rest-len(p.lines)-1))
	for _, n := range s.Nodes[:shown] {
		p.node(n, len(s.SinceResponse))
	}
	if hidden := len(s.Nodes) - shown; hidden > 0 {
		p.add("%*s%s", margin, "", soft.Render(fmt.Sprintf("and %d more nodes", hidden)))
	}
	p.add("")
	p.shards(s.SinceResponse)
	p.traffic(s.Traffic)
	p.add("")
	red := lipgloss.NewStyle().Foreground(lipgloss.Red).Bold(true)
	if len(s.Violations) == 0 {
		p.add("%-*s%s", margin, "checks", soft.Render("no violation so far; the full history is checked at the end"))
	}
	const mostBroken = 4
	for _, text := range s.Violations[:min(len(s.Violations), mostBroken)] {
		p.add("%s", red.Render("VIOLATED "+text))
	}
	// Fill the remaining space with past faults, newest first.
	faults := slices.Clone(s.Faults)
	slices.Reverse(faults)
	for i, text := range faults[:min(len(faults), max(0, height-len(p.lines)-2))] {
		name := ""
		if i == 0 {
			name = "before"
		}
		p.add("%-*s%s", margin, name, soft.Render(text))
	}
	for len(p.lines) < height-1 {
		p.add("")
	}
	p.lines = p.lines[:max(0, height-1)]
	p.add("%s", soft.Render("Ctrl-C stops the run and undoes all faults; press again to close this view"))
	return strings.Join(p.lines, "\n")
}

func (p *screenContent) add(format string, args ...any) {
	p.lines = append(p.lines, lipgloss.NewStyle().MaxWidth(p.width).Render(fmt.Sprintf(format, args...)))
}

func (p *screenContent) node(n Node, shards int) {
	state, color := "owns", lipgloss.Green
	if n.Affected {
		state, color = "hit ", lipgloss.Red
	}
	full := 0
	if shards > 0 {
		full = (n.Owned*barCells + shards - 1) / shards
	}
	light := lipgloss.NewStyle().Foreground(color).Render("● " + state)
	p.add("%-*s%s %3d shards  %s", margin, n.Name, light, n.Owned, strings.Repeat("█", full))
}

// shards draws a bar for each shard. The height shows the time since the shard last responded.
func (p *screenContent) shards(quiet []time.Duration) {
	var cells strings.Builder
	longest := time.Duration(0)
	for _, d := range quiet {
		cell := lipgloss.NewStyle().Faint(true).Render("·")
		if d >= slow {
			color := lipgloss.Yellow
			if d >= silent {
				color = lipgloss.Red
			}
			level := min(int(d/slow), len([]rune(bars))-1)
			cell = lipgloss.NewStyle().Foreground(color).Render(string([]rune(bars)[level]))
		}
		cells.WriteString(cell)
		longest = max(longest, d)
	}
	text := "all responding"
	if longest >= slow {
		text = "no response for up to " + longest.Round(100*time.Millisecond).String()
	}
	p.add("%-*s%s  %s", margin, "shards", &cells, text)
}

func (p *screenContent) traffic(all []TrafficSample) {
	t := sumTraffic(all, recent)
	ms := func(d time.Duration) time.Duration {
		if d >= time.Second {
			return d.Round(100 * time.Millisecond)
		}
		return d.Round(time.Millisecond)
	}
	p.add("%-*s%.0f/s, %d rejected, %d unknown; p50 %v, p99 %v", margin, "ops", t.rate(), t.Rejected, t.Unknown, ms(t.P50), ms(t.P99))
	room := max(1, p.width-margin-1)
	all = all[max(0, len(all)-room):]
	p.sparkline("rate", all, func(t TrafficSample) float64 { return t.rate() })
	// Latencies span orders of magnitude, so use a logarithmic scale.
	p.sparkline("p99", all, func(t TrafficSample) float64 { return math.Log1p(t.P99.Seconds() * 1000) })
}

// sparkline draws a one-line chart, scaled to the largest value.
func (p *screenContent) sparkline(name string, all []TrafficSample, value func(TrafficSample) float64) {
	most := 0.0
	for _, t := range all {
		most = max(most, value(t))
	}
	levels := []rune(bars)
	cells := make([]rune, len(all))
	for i, t := range all {
		cells[i] = levels[0]
		if most > 0 {
			cells[i] = levels[int(value(t)/most*float64(len(levels)-1)+0.5)]
		}
	}
	p.add("%-*s%s", margin, name, lipgloss.NewStyle().Foreground(lipgloss.Blue).Render(string(cells)))
}

// State is a snapshot of a run's progress.
type State struct {
	Title string
	At    time.Duration // since the start of the run
	Phase string        // current fault or phase
	Nodes []Node
	// SinceResponse is the time since each shard's last response.
	SinceResponse []time.Duration
	Traffic       []TrafficSample // one entry per sampling interval
	Faults        []string        // completed faults
	Violations    []string
}

// Node is the displayed state of a node.
type Node struct {
	Name     string
	Owned    int  // number of shards that the node owns
	Affected bool // whether the current fault affects the node
}

// TrafficSample summarizes the operations of one sampling interval.
type TrafficSample struct {
	Length                  time.Duration
	Done, Rejected, Unknown int
	P50, P99                time.Duration
}

// sumTraffic combines the most recent samples. For P50 and P99 it takes the highest value of any sample.
func sumTraffic(traffic []TrafficSample, samples int) (all TrafficSample) {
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
func (t TrafficSample) rate() float64 {
	if t.Length <= 0 {
		return 0
	}
	return float64(t.Done+t.Rejected+t.Unknown) / t.Length.Seconds()
}
