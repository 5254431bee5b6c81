package main

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// maxTrace limits the size of a simLog. The oldest lines are dropped.
const maxTrace = 16 << 20

// simLog collects the debug logs of all nodes in a simulation.
type simLog struct {
	mu   sync.Mutex // guards the following field
	data []byte
}

// Write implements io.Writer.
func (t *simLog) Write(line []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.data)+len(line) > maxTrace {
		half := t.data[len(t.data)/2:]
		t.data = append(t.data[:0], half[bytes.IndexByte(half, '\n')+1:]...)
	}
	t.data = append(t.data, line...)
	return len(line), nil
}

func (t *simLog) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.data)
}

// runError is the failure of a simulation run together with its logs.
type runError struct {
	error

	trace *simLog
}

func (e *runError) Unwrap() error { return e.error }

// saveLog writes the logs to a file that outlives the test and returns its name.
func (e *runError) saveLog(t *testing.T) string {
	t.Helper()
	pattern := "holdfast-" + strings.ReplaceAll(t.Name(), "/", "-") + "-*.log"
	file, err := os.CreateTemp("", pattern) //nolint:usetesting // it is read after the test
	if err != nil {
		return err.Error()
	}
	defer file.Close()
	if _, err := file.WriteString(e.trace.String()); err != nil {
		return err.Error()
	}
	return file.Name()
}

// timelineEvent is a log line about a shard's ownership.
type timelineEvent struct {
	at   time.Time
	node string
	what string
}

// Fields of slog's text format.
var (
	lineTime    = regexp.MustCompile(`time=(\S+)`)
	lineNode    = regexp.MustCompile(` node=(\w[\w-]*)`)
	lineMessage = regexp.MustCompile(` (?:text|msg)=(?:"([^"]*)"|(\w+))`)
	lineCause   = regexp.MustCompile(` cause=(\w+)`)
	linePeer    = regexp.MustCompile(` (?:from|server_id|target|peer)="?(?:\{Suffrage:\w+ ID:)?([\w-]+)`)
)

// timelineMessages are the message prefixes that a timeline includes.
var timelineMessages = []string{
	"heartbeat timeout reached", "entering candidate state", "pre-vote successful", "election won", "entering follower state",
	"rejecting vote", "rejecting pre-vote", "duplicate requestVote", "newer term discovered", "Election timeout reached",
	"failed to contact quorum", "starting leadership transfer", "leadership transfer timeout",
	"ownership begins", "ownership ends", "peer unresponsive", "raft connection ended",
}

// parseTimeline extracts a shard's events from a log. If node is empty, the node name is taken from
// each log line.
func parseTimeline(log, node string, shard int) []timelineEvent {
	var all []timelineEvent
	mine := fmt.Sprintf(" shard=%d ", shard)
	for line := range strings.Lines(log) {
		words := ""
		for _, m := range lineMessage.FindAllStringSubmatch(line, -1) {
			words = m[1] + m[2]
		}
		relevant := slices.ContainsFunc(timelineMessages, func(s string) bool { return strings.HasPrefix(words, s) })
		if !relevant || !strings.Contains(line, mine) && strings.Contains(line, " shard=") || strings.Contains(line, "group=control") {
			continue
		}
		at, err := time.Parse(time.RFC3339Nano, firstGroup(lineTime.FindStringSubmatch(line)))
		if err != nil {
			continue
		}
		h := timelineEvent{at: at, node: node, what: words}
		if node == "" {
			h.node = firstGroup(lineNode.FindStringSubmatch(line))
		}
		for _, more := range []*regexp.Regexp{lineCause, linePeer} {
			if m := more.FindStringSubmatch(line); m != nil {
				h.what += ": " + m[1]
			}
		}
		all = append(all, h)
	}
	return all
}

// firstGroup returns the first group of a match, or "".
func firstGroup(match []string) string {
	if len(match) < 2 {
		return ""
	}
	return match[1]
}

// timeline sorts and formats the events. It omits events before the given time.
func timeline(all []timelineEvent, from time.Time) string {
	slices.SortStableFunc(all, func(a, b timelineEvent) int { return a.at.Compare(b.at) })
	var text strings.Builder
	for _, h := range all {
		if !h.at.Before(from) {
			fmt.Fprintf(&text, "%+8.3f  %-7s %s\n", h.at.Sub(from).Seconds(), h.node, h.what)
		}
	}
	return text.String()
}

func TestTimeline(t *testing.T) {
	const log = `time=2000-01-01T00:00:02.500Z level=DEBUG msg="ownership begins" node=b shard=3 ownership=7 term=2
time=2000-01-01T00:00:01.000Z level=DEBUG msg="ownership ends" node=a shard=3 ownership=5 cause=closed
time=2000-01-01T00:00:02.000Z level=DEBUG msg=raft node=b shard=3 text="election won" term=2 tally=2
time=2000-01-01T00:00:02.100Z level=DEBUG msg=raft node=b shard=4 text="election won" term=2 tally=2
time=2000-01-01T00:00:02.100Z level=DEBUG msg=raft node=b shard=3 text="pipelining replication" peer=c
time=2000-01-01T00:00:00.100Z level=DEBUG msg="ownership begins" node=a shard=3 ownership=5 term=1
`
	from := time.Date(2000, 1, 1, 0, 0, 1, 0, time.UTC)
	const want = "  +0.000  a       ownership ends: closed\n  +1.000  b       election won\n  +1.500  b       ownership begins\n"
	if got := timeline(parseTimeline(log, "", 3), from); got != want {
		t.Errorf("timeline =\n%swant\n%s", got, want)
	}
}
