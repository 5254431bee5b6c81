package cmd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/mattn/go-isatty"

	"github.com/holdfast-dev/holdfast/internal/backup/archive"
)

// progressBar shows the progress of a backup operation. On a terminal it redraws one line. Elsewhere it
// prints a line now and then. Calls must be serialized.
type progressBar struct {
	out      io.Writer
	label    string
	terminal bool
	shown    time.Time
}

const (
	barWidth         = 32
	terminalInterval = 100 * time.Millisecond
	lineInterval     = 10 * time.Second
	eraseLine        = "\r\x1b[K"
)

func newProgressBar(out io.Writer, label string) *progressBar {
	file, ok := out.(*os.File)
	return &progressBar{out: out, label: label, terminal: ok && isatty.IsTerminal(file.Fd()), shown: time.Now()}
}

func (b *progressBar) update(p archive.Progress) {
	interval, prefix, suffix := lineInterval, "", "\n"
	if b.terminal {
		interval, prefix, suffix = terminalInterval, eraseLine, ""
	}
	if time.Since(b.shown) < interval {
		return
	}
	b.shown = time.Now()
	_, _ = fmt.Fprintf(b.out, "%s%s [%-*s] %d/%d shards, %s%s", prefix, b.label, barWidth, strings.Repeat("=", barWidth*p.Done/p.Shards),
		p.Done, p.Shards, formatBytes(p.Bytes), suffix) // progress is not worth failing for
}

// clear removes the bar from a terminal.
func (b *progressBar) clear() {
	if b.terminal {
		_, _ = io.WriteString(b.out, eraseLine)
	}
}

func formatBytes(n int64) string { return humanize.IBytes(uint64(n)) }
