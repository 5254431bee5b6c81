package javascript

import (
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/mattn/go-isatty"
)

// consoleHandler is a slog.Handler for terminals. Each line begins with its source (node, Worker or
// object), in a color specific to that source.
type consoleHandler struct {
	out   *consoleWriter
	attrs []slog.Attr
	level slog.Level
}

// consoleWriter is the output that a consoleHandler shares with its clones.
type consoleWriter struct {
	mu    sync.Mutex
	to    io.Writer
	color bool
}

func NewConsoleLogger(to io.Writer) *slog.Logger {
	file, ok := to.(*os.File)
	color := ok && isatty.IsTerminal(file.Fd()) && os.Getenv("NO_COLOR") == ""
	return slog.New(&consoleHandler{out: &consoleWriter{to: to, color: color}, level: slog.LevelDebug})
}

func warningsOnly(log *slog.Logger) *slog.Logger {
	console, ok := log.Handler().(*consoleHandler)
	if !ok {
		return log
	}
	return slog.New(&consoleHandler{out: console.out, attrs: console.attrs, level: slog.LevelWarn})
}

// Enabled implements slog.Handler.
func (l *consoleHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= l.level }

// WithAttrs implements slog.Handler.
func (l *consoleHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &consoleHandler{out: l.out, attrs: slices.Concat(l.attrs, attrs), level: l.level}
}

// WithGroup implements slog.Handler. Groups are ignored.
func (l *consoleHandler) WithGroup(string) slog.Handler { return l }

// Handle implements slog.Handler.
func (l *consoleHandler) Handle(_ context.Context, r slog.Record) error {
	var source, rest []string
	add := func(a slog.Attr) bool {
		switch a.Key {
		case "speaker", "script", "class":
			source = append(source, a.Value.String())
		case "object":
			id := a.Value.String()
			source = append(source, id[:min(8, len(id))])
		default:
			if ShowAttr(a, r.Level) {
				rest = append(rest, fmt.Sprintf("%s=%v", a.Key, a.Value))
			}
		}
		return true
	}
	for _, a := range l.attrs {
		add(a)
	}
	r.Attrs(add)
	line := strings.Join(append([]string{r.Message}, rest...), "  ")
	if r.Level >= slog.LevelWarn {
		line = r.Level.String() + "  " + line
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	_, err := fmt.Fprintf(l.out.to, "%s  %s  %s\n", r.Time.Format("15:04:05.000"), l.out.colorize(strings.Join(source, " ")), line)
	return err
}

// ShowAttr reports whether console output includes a log attribute. The version and the event are
// shown only for errors.
func ShowAttr(a slog.Attr, level slog.Level) bool {
	return level >= slog.LevelError || a.Key != "version" && a.Key != "event"
}

// colorize gives a source one of the six basic ANSI colors.
func (l *consoleWriter) colorize(source string) string {
	if !l.color || source == "" {
		return source
	}
	h := fnv.New32a()
	_, _ = io.WriteString(h, source) // never fails
	return fmt.Sprintf("\x1b[%dm%s\x1b[0m", 31+h.Sum32()%6, source)
}
