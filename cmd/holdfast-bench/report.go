package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/holdfast-dev/holdfast/placement"
)

// clusterReport collects the results of the cluster benchmark and formats them as Markdown.
type clusterReport struct {
	conditions string
	targets    [][]string
	workloads  [][]string
	notes      []string
	writes     map[setting]sample
	chat       sample // small rooms on three nodes
}

func describeConditions(o options) (string, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return "", fmt.Errorf("the cluster benchmark needs Linux: %w", err)
	}
	load, err := proc.LoadAvg()
	if err != nil {
		return "", err
	}
	rounds := strconv.Itoa(o.rounds) + " rounds"
	if o.rounds == 1 {
		rounds = "one round"
	}
	return fmt.Sprintf("Measured on %s with %s on %d cores, in %s of %v. The load average at the start was %.1f.",
		time.Now().UTC().Format(time.DateOnly), runtime.Version(), runtime.NumCPU(), rounds, o.slice, load.Load1), nil
}

func (r *clusterReport) target(measure, result, ratio, goal string, met bool) {
	verdict := "**missed**"
	if met {
		verdict = "met"
	}
	r.targets = append(r.targets, []string{measure, result, ratio, goal, verdict})
}

// roundedDown and roundedUp format a ratio with a lower and an upper limit. A result that misses
// its target must not appear to reach it.
func roundedDown(ratio float64) string { return fmt.Sprintf("%.2f", math.Floor(100*ratio)/100) }
func roundedUp(ratio float64) string   { return fmt.Sprintf("%.2f", math.Ceil(100*ratio)/100) }

func (r *clusterReport) workload(name, format string, args ...any) {
	r.workloads = append(r.workloads, []string{name, fmt.Sprintf(format, args...)})
}

func (r *clusterReport) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.notes, text) {
		r.notes = append(r.notes, text)
	}
}

func (r *clusterReport) addWrites(set setting, s sample) {
	if r.writes == nil {
		r.writes = map[setting]sample{}
	}
	r.writes[set] = s
	if s.errors > 0 {
		r.note("%s, %s clients: a request failed with `%s`.", set.system, count(set.clients), s.cause)
	}
}

// settings returns the measured settings, ordered by clients and then by system.
func (r *clusterReport) settings() []setting {
	return slices.SortedFunc(maps.Keys(r.writes), func(a, b setting) int {
		return cmp.Or(cmp.Compare(a.clients, b.clients), cmp.Compare(a.system, b.system))
	})
}

// peak returns the sample with the highest rate.
func (r *clusterReport) peak(sys system) (best sample) {
	for set, s := range r.writes {
		if set.system == sys && s.rate > best.rate {
			best = s
		}
	}
	return best
}

// reportSection is Markdown that replaces the text between two markers in the documentation.
type reportSection struct{ name, text string }

func (r *clusterReport) sections() []reportSection {
	targets := r.conditions + "\n\n" + markdownTable([]string{"Measure, three nodes", "Result", "Ratio", "Target", ""}, r.targets)
	if len(r.notes) > 0 {
		targets += "\n- " + strings.Join(r.notes, "\n- ") + "\n"
	}
	var writes [][]string
	for _, set := range r.settings() {
		s := r.writes[set]
		writes = append(writes, []string{
			count(set.clients), string(set.system), count(s.rate), duration(s.p50), duration(s.p99),
			count(s.errors), duration(s.serverCPU), duration(s.clientCPU),
		})
	}
	return []reportSection{
		{"targets", targets},
		{"writes", markdownTable([]string{"Clients", "System", "Writes/s", "p50", "p99", "Errors", "Server CPU", "Client CPU"}, writes)},
		{"workloads", markdownTable([]string{"Workload", "Result"}, r.workloads)},
		{"projection", r.projection()},
	}
}

// The projection assumes nodes of this size, loaded to this share of their CPU time.
const (
	projectedCores       = 4
	projectedUtilization = 0.5
)

// projection extrapolates the measured CPU time per operation to larger clusters. Nodes beyond the
// highest shard count hold no replica, so they add no capacity for writes.
func (r *clusterReport) projection() string {
	forwarded, direct := r.writes[setting{anyNode, 1024}].serverCPU, r.writes[setting{ownerNode, 1024}].serverCPU
	if forwarded == 0 || direct == 0 || r.chat.serverCPU == 0 {
		return ""
	}
	// Three nodes forward two thirds of their requests.
	hop := max(0, forwarded-direct).Seconds() * members / (members - 1)
	var rows [][]string
	for _, nodes := range []int{10, 100, 1000} {
		holders := min(nodes, placement.MaxShards)
		cpu := float64(holders) * projectedCores * projectedUtilization
		rate := func(seconds float64) string { return count(roundToDigits(cpu/seconds, 2)) }
		rows = append(rows, []string{
			count(nodes), count(holders), rate(direct.Seconds() + hop*float64(nodes-1)/float64(nodes)),
			rate(direct.Seconds()), rate(r.chat.serverCPU.Seconds()),
		})
	}
	return markdownTable([]string{"Nodes", "Nodes with replicas", "Writes/s", "Writes/s, direct", "Chat messages/s"}, rows)
}

func (r *clusterReport) write(out io.Writer) error {
	for _, section := range r.sections() {
		if section.text == "" {
			continue
		}
		if _, err := fmt.Fprintln(out, section.text); err != nil {
			return err
		}
	}
	return nil
}

// update rewrites the generated sections of a Markdown file, and the plots beside it. It leaves
// those for which the report has no results.
func (r *clusterReport) update(path string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text := string(old)
	for _, section := range r.sections() {
		begin, end := "<!-- begin "+section.name+" -->\n", "<!-- end "+section.name+" -->\n"
		before, rest, _ := strings.Cut(text, begin)
		_, after, ok := strings.Cut(rest, end)
		if !ok {
			return fmt.Errorf("update %s: want the lines %q and %q", path, begin, end)
		}
		if section.text != "" {
			text = before + begin + "\n" + section.text + "\n" + end + after
		}
	}
	files := map[string]string{path: text}
	for name, latency := range map[string]func(sample) time.Duration{
		"p50": func(s sample) time.Duration { return s.p50 },
		"p99": func(s sample) time.Duration { return s.p99 },
	} {
		if len(r.writes) > 0 {
			files[filepath.Join(filepath.Dir(path), "latency-"+name+".svg")] = plotLatency(name, r.curves(latency))
		}
	}
	for name, content := range files {
		err = errors.Join(err, replaceFile(name, content))
	}
	return err
}

// replaceFile leaves the old content in place if it fails, for example because a benchmark has
// filled the disk.
func replaceFile(name, content string) error {
	partial := name + ".partial"
	if err := os.WriteFile(partial, []byte(content), 0o644); err != nil {
		_ = os.Remove(partial) // it may not exist
		return err
	}
	return os.Rename(partial, name)
}

func (r *clusterReport) curves(latency func(sample) time.Duration) (all []curve) {
	for _, sys := range plottedSystems() {
		c := curve{name: string(sys)}
		for _, clients := range curveClients() {
			if s := r.writes[setting{sys, clients}]; latency(s) > 0 {
				c.points = append(c.points, point{clients, s.rate, latency(s)})
			}
		}
		all = append(all, c)
	}
	return all
}

// markdownTable returns "" if there are no rows.
func markdownTable(header []string, rows [][]string) string {
	if len(rows) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| " + strings.Join(header, " | ") + " |\n" + strings.Repeat("|---", len(header)) + "|\n")
	for _, row := range rows {
		b.WriteString("| " + strings.Join(row, " | ") + " |\n")
	}
	return b.String()
}

// count formats a number that is not negative as an integer with thousands separators.
func count[T int | int64 | float64](n T) string {
	digits := strconv.FormatFloat(float64(n), 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// duration formats d with three significant digits.
func duration(d time.Duration) string {
	value := roundToDigits(float64(d), 3)
	switch {
	case value >= float64(time.Second):
		return fmt.Sprintf("%.4g s", value/float64(time.Second))
	case value >= float64(time.Millisecond):
		return fmt.Sprintf("%.3g ms", value/float64(time.Millisecond))
	}
	return fmt.Sprintf("%.3g µs", value/float64(time.Microsecond))
}

func roundToDigits(x float64, digits int) float64 {
	if x <= 0 {
		return 0
	}
	unit := math.Pow10(int(math.Floor(math.Log10(x))) + 1 - digits)
	return math.Round(x/unit) * unit
}
