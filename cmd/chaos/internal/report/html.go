package report

import (
	_ "embed" // page.html
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

//go:embed page.html
var pageSource string

// Dimensions of the timeline, in SVG units.
const (
	pictureWidth = 1000.0
	columns      = 200 // number of columns in the heat map
	laneHeight   = 16.0
	lineHeight   = 5.0 // height of one shard's lane
	titleHeight  = 20.0
	labelWidth   = 12.0 // width of a fault or finding number
)

// minShownOutage is the shortest outage that the page shows.
const minShownOutage = 200 * time.Millisecond

// WriteHTML writes the report as a self-contained HTML page.
func (r *Result) WriteHTML(w io.Writer, history []workload.Op) error {
	functions := template.FuncMap{
		"brief": brief, "join": strings.Join,
		"exact":  func(d time.Duration) string { return fmt.Sprintf("%.3f s", d.Seconds()) },
		"took":   func(o workload.Op) time.Duration { return o.End - o.Start },
		"lasted": func(f Fault) time.Duration { return f.Undone - f.Start },
		"healed": func(f Fault) time.Duration { return f.Recovered - f.Undone },
	}
	page, err := template.New("page").Funcs(functions).Parse(pageSource)
	if err != nil {
		return err
	}
	return page.Execute(w, r.view(history))
}

type pageData struct {
	*Result

	Lanes      []timelineLane
	Height     float64
	Ticks      []axisTick
	Lines      []findingMarker
	Events     []faultRow
	Violations []workloadFindings
}

// timelineLane is a horizontal strip of the timeline.
type timelineLane struct {
	Title  string // set on the first lane of a group
	Name   string
	Y, H   float64
	Boxes  []timelineBox
	Middle float64 // y coordinate of the name
}

// timelineBox is a rectangle with a CSS class. Strength is its opacity, from 0 to 1.
type timelineBox struct {
	X, Y, W, H float64
	Class      string
	Strength   float64
	Title      string
	Label      string // empty if it would overlap the previous label
}

// findingMarker links a point on the timeline to a finding.
type findingMarker struct {
	timelineBox

	Number int
}

type axisTick struct {
	X    float64
	Text string
}

type faultRow struct {
	Fault

	Number  int
	Longest time.Duration
}

func (r *Result) view(history []workload.Op) *pageData {
	v := &pageData{Result: r}
	outages := r.outages(history, minShownOutage)
	for i, f := range r.Faults {
		v.Events = append(v.Events, faultRow{f, i + 1, longestIn(outages, f)})
	}
	found := r.findings(history)
	v.Violations = groupFindings(found)
	v.add("Faults, numbered as in the table below (red: active, pale: recovery, dashed: findings)",
		[]timelineLane{r.faultLane()})
	v.add("Shards owned by each node (outlined: faults)", r.ownerLanes())
	v.add("Ownership changes (orange: election after a fault, blue: handover)", []timelineLane{r.moveLane()})
	v.add("Latency (darker: more operations)", r.heatLanes(history))
	v.add("Shard outages of "+brief(minShownOutage)+" or more (pale: no quorum)",
		r.outageLanes(outages))
	for _, f := range found {
		if len(f.Evidence) > 0 && (len(v.Lines) == 0 || r.x(f.At) > v.Lines[len(v.Lines)-1].X+labelWidth) {
			v.Lines = append(v.Lines, findingMarker{timelineBox{X: r.x(f.At), H: v.Height, Title: f.Text}, f.Number})
		}
	}
	v.Ticks = r.ticks()
	return v
}

// add appends a titled group of lanes to the timeline. The caller must have set each lane's H.
func (v *pageData) add(title string, lanes []timelineLane) {
	v.Height += titleHeight
	if len(lanes) > 0 {
		lanes[0].Title = title
	}
	for i := range lanes {
		l := &lanes[i]
		l.Y = v.Height
		l.Middle = l.Y + l.H/2
		for j := range l.Boxes {
			l.Boxes[j].Y += l.Y
		}
		v.Height += l.H
	}
	v.Lanes = append(v.Lanes, lanes...)
}

// Bottom returns the height of the timeline including its axis.
func (v *pageData) Bottom() float64 { return v.Height + titleHeight }

func (r *Result) x(at time.Duration) float64 {
	if r.Length <= 0 {
		return 0
	}
	return math.Round(float64(at)/float64(r.Length)*pictureWidth*10) / 10
}

func (r *Result) span(from, to time.Duration, height float64) timelineBox {
	const thinnest = 1.5
	return timelineBox{X: r.x(from), W: max(r.x(to)-r.x(from), thinnest), H: height, Strength: 1}
}

func (r *Result) ticks() (ticks []axisTick) {
	steps := []time.Duration{time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 5 * time.Minute, time.Hour}
	const most = 12
	i := slices.IndexFunc(steps, func(s time.Duration) bool { return r.Length/s <= most })
	if i < 0 {
		i = len(steps) - 1
	}
	for at := time.Duration(0); at <= r.Length; at += steps[i] {
		ticks = append(ticks, axisTick{r.x(at), brief(at)})
	}
	return ticks
}

func (r *Result) faultLane() timelineLane {
	l := timelineLane{H: laneHeight}
	free := 0.0 // smallest x at which a label does not overlap the previous one
	for i, f := range r.Faults {
		b := r.span(f.Start, f.Undone, laneHeight-2)
		b.Class, b.Title = "fault", fmt.Sprintf("%d: %s %s", i+1, f.What, strings.Join(f.Nodes, " "))
		if b.X >= free {
			b.Label, free = fmt.Sprint(i+1), b.X+labelWidth
		}
		l.Boxes = append(l.Boxes, b)
		if f.Recovered > f.Undone {
			after := r.span(f.Undone, f.Recovered, laneHeight-2)
			after.Class, after.Title = "recovery", b.Title+": recovering"
			l.Boxes = append(l.Boxes, after)
		}
	}
	return l
}

// ownerLanes shows each node's shard count and faults.
func (r *Result) ownerLanes() (lanes []timelineLane) {
	names := make(map[string]bool)
	for _, s := range r.Samples {
		for _, owner := range s.Owners {
			names[owner] = true
		}
	}
	for _, f := range r.Faults {
		for _, name := range f.Nodes {
			names[name] = true
		}
	}
	delete(names, "")
	most := r.mostOwned()
	for name := range names {
		l := timelineLane{Name: name, H: laneHeight}
		for i, s := range r.Samples {
			end := r.Length
			if i+1 < len(r.Samples) {
				end = r.Samples[i+1].At
			}
			owned := 0
			for _, owner := range s.Owners {
				if owner == name {
					owned++
				}
			}
			if owned == 0 {
				continue
			}
			b := r.span(s.At, end, 0)
			b.H = (laneHeight - 2) * float64(owned) / float64(most)
			b.Y = laneHeight - 1 - b.H
			b.Class, b.Title = "owned", fmt.Sprintf("%s owns %d of %d shards", name, owned, len(s.Owners))
			l.Boxes = append(l.Boxes, b)
		}
		for _, f := range r.Faults {
			if slices.Contains(f.Nodes, name) {
				b := r.span(f.Start, f.Undone, laneHeight-2)
				b.Class, b.Title = "affected", f.What
				l.Boxes = append(l.Boxes, b)
			}
		}
		lanes = append(lanes, l)
	}
	slices.SortFunc(lanes, func(a, b timelineLane) int { return strings.Compare(a.Name, b.Name) })
	return lanes
}

// mostOwned returns the highest number of shards that any node owned at one time.
func (r *Result) mostOwned() (most int) {
	for _, s := range r.Samples {
		counts := make(map[string]int)
		for _, owner := range s.Owners {
			if counts[owner]++; owner != "" {
				most = max(most, counts[owner])
			}
		}
	}
	return most
}

// moveLane shows ownership changes between samples. A change counts as an election if a fault
// affected the old owner, and as a handover otherwise.
func (r *Result) moveLane() timelineLane {
	l := timelineLane{H: laneHeight}
	last := make(map[int]string) // last known owner of each shard
	for _, s := range r.Samples {
		var moves []string
		elected := false
		for shard, owner := range s.Owners {
			before := last[shard]
			if owner == "" {
				continue
			}
			last[shard] = owner
			if before == "" || before == owner {
				continue
			}
			elected = elected || r.recentlyAffected(before, s.At)
			moves = append(moves, fmt.Sprintf("shard %d: %s → %s", shard, before, owner))
		}
		if len(moves) == 0 {
			continue
		}
		b := timelineBox{X: r.x(s.At), W: 4, H: laneHeight - 2, Class: "moved"}
		b.Title = fmt.Sprintf("%s: %s", brief(s.At), strings.Join(moves, ", "))
		if elected {
			b.Class = "elected"
		}
		b.Strength = 0.4 + 0.6*float64(len(moves))/float64(len(s.Owners))
		l.Boxes = append(l.Boxes, b)
	}
	return l
}

// recentlyAffected reports whether a fault hit the node at the given time or shortly before.
func (r *Result) recentlyAffected(node string, at time.Duration) bool {
	const shortly = 2 * time.Second
	return slices.ContainsFunc(r.Faults, func(f Fault) bool {
		return slices.Contains(f.Nodes, node) && f.Start <= at && at <= f.Undone+shortly
	})
}

// latencyBucket is a row of the heat map.
type latencyBucket struct {
	name  string
	class string
	is    func(o workload.Op) bool
}

func latencyBuckets() []latencyBucket {
	within := func(from, to time.Duration) func(workload.Op) bool {
		return func(o workload.Op) bool {
			took := o.End - o.Start
			return o.Outcome == workload.Done && took >= from && took < to
		}
	}
	of := func(outcome workload.Outcome) func(workload.Op) bool {
		return func(o workload.Op) bool { return o.Outcome == outcome }
	}
	const ms = time.Millisecond
	return []latencyBucket{
		{"unknown", "bad", of(workload.Unknown)},
		{"rejected", "warn", of(workload.Rejected)},
		{"> 3 s", "calls", within(3000*ms, math.MaxInt64)},
		{"1–3 s", "calls", within(1000*ms, 3000*ms)},
		{"0.3–1 s", "calls", within(300*ms, 1000*ms)},
		{"100–300 ms", "calls", within(100*ms, 300*ms)},
		{"30–100 ms", "calls", within(30*ms, 100*ms)},
		{"10–30 ms", "calls", within(10*ms, 30*ms)},
		{"3–10 ms", "calls", within(3*ms, 10*ms)},
		{"< 3 ms", "calls", within(0, 3*ms)},
	}
}

func (r *Result) heatLanes(history []workload.Op) (lanes []timelineLane) {
	classes := latencyBuckets()
	counts := make([][columns]int, len(classes))
	most := 1
	for _, o := range history {
		if o.Request == "received" || r.Length <= 0 {
			continue
		}
		column := min(int(o.End*columns/r.Length), columns-1)
		for i, c := range classes {
			if c.is(o) {
				counts[i][column]++
				most = max(most, counts[i][column])
				break
			}
		}
	}
	for i, c := range classes {
		l := timelineLane{Name: c.name, H: laneHeight - 3}
		for column, n := range counts[i] {
			if n > 0 {
				l.Boxes = append(l.Boxes, timelineBox{
					X: float64(column) * pictureWidth / columns, W: pictureWidth / columns, H: l.H, Class: c.class,
					Strength: 0.2 + 0.8*math.Log(float64(n)+1)/math.Log(float64(most)+1), Title: fmt.Sprintf("%d operations: %s", n, c.name),
				})
			}
		}
		lanes = append(lanes, l)
	}
	return lanes
}

func (r *Result) outageLanes(outages []Outage) []timelineLane {
	lanes := make([]timelineLane, r.Shards)
	for i := range lanes {
		lanes[i].H = lineHeight
	}
	const few = 3 // with this many lanes or fewer, the first and last labels would overlap
	if r.Shards > few {
		lanes[0].Name = "0"
		lanes[r.Shards-1].Name = fmt.Sprint(r.Shards - 1)
	}
	for _, g := range outages {
		if g.Shard >= r.Shards {
			continue // r.Shards is 0 if the number of shards is unknown
		}
		b := r.span(g.From, g.To, lineHeight-1)
		b.Class, b.Title = "gap", fmt.Sprintf("shard %d: unavailable for %s, starting at %s", g.Shard, brief(g.Length()), brief(g.From))
		if Expected(g, r.Faults, 0) {
			b.Class = "excused"
		}
		lanes[g.Shard].Boxes = append(lanes[g.Shard].Boxes, b)
	}
	return lanes
}
