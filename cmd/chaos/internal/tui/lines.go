package tui

import (
	"fmt"
	"io"
	"time"
)

const lineEvery = 5 * time.Second

// LineView prints progress as periodic log lines.
type LineView struct {
	out        io.Writer
	lastLine   time.Duration
	samples    int // updates since the last line
	violations int // violations already printed
}

// NewLineView returns a view that writes to out.
func NewLineView(out io.Writer) *LineView { return &LineView{out: out} }

// Show prints new violations immediately, and statistics every lineEvery.
func (l *LineView) Show(s State) {
	l.samples++
	for _, text := range s.Violations[min(l.violations, len(s.Violations)):] {
		fmt.Fprintf(l.out, "%6s  VIOLATED %s\n", s.At.Round(time.Second), text) //nolint:errcheck // progress output is best effort
	}
	l.violations = len(s.Violations)
	if s.At-l.lastLine < lineEvery {
		return
	}
	t := sumTraffic(s.Traffic, l.samples)
	//nolint:errcheck // as above
	fmt.Fprintf(l.out, "%6s  %-28s %5.0f ops/s, %d rejected, %d unknown, p99 %v\n",
		s.At.Round(time.Second), s.Phase, t.rate(), t.Rejected, t.Unknown, t.P99.Round(time.Millisecond))
	l.lastLine, l.samples = s.At, 0
}

// Close does nothing.
func (l *LineView) Close() error { return nil }
