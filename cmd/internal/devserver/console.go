package devserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/mattn/go-isatty"

	"github.com/holdfast-dev/holdfast/actor/record"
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

// NewConsoleLogger returns a logger that prints all levels in a compact, human-readable format.
func NewConsoleLogger(to io.Writer) *slog.Logger {
	file, ok := to.(*os.File)
	color := ok && isatty.IsTerminal(file.Fd()) && os.Getenv("NO_COLOR") == ""
	return slog.New(&consoleHandler{out: &consoleWriter{to: to, color: color}, level: slog.LevelDebug})
}

// WarningsOnly returns a logger that drops the lower levels, if log is a console logger.
func WarningsOnly(log *slog.Logger) *slog.Logger {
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
	var id, name string
	add := func(a slog.Attr) bool {
		switch a.Key {
		case "process", "script", "class":
			source = append(source, a.Value.String())
		case "object":
			id = a.Value.String()
		case record.LogKeyName:
			if name = a.Value.String(); strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
				name = strconv.Quote(name) // clients choose names
			}
		default:
			if record.ShowAttr(a, r.Level) {
				rest = append(rest, fmt.Sprintf("%s=%v", a.Key, a.Value))
			}
		}
		return true
	}
	for _, a := range l.attrs {
		add(a)
	}
	r.Attrs(add)
	if id != "" {
		source = append(source, cmp.Or(name, id[:min(8, len(id))]))
	}
	line := strings.Join(append([]string{r.Message}, rest...), "  ")
	if r.Level >= slog.LevelWarn {
		line = r.Level.String() + "  " + line
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	_, err := fmt.Fprintf(l.out.to, "%s  %s  %s\n", r.Time.Format("15:04:05.000"), l.out.colorize(strings.Join(source, " ")), line)
	return err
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

// childLogWriter converts the JSON log of a child process to console output. It prints everything
// that classes and scripts log, and the spans of OTEL_TRACES_EXPORTER=console. The node's other messages
// are printed only if they are warnings or errors, and its banner is not.
type childLogWriter struct {
	to   io.Writer
	log  slog.Handler
	part []byte // an incomplete line
	// inBanner is set from the first line of the node's banner until its last.
	inBanner bool
	// stopping is set once all nodes stop. Their warnings about each other are then expected.
	stopping *atomic.Bool
}

func newChildLogWriter(to io.Writer, name string, stopping *atomic.Bool) *childLogWriter {
	return &childLogWriter{to: to, stopping: stopping, log: NewConsoleLogger(to).With("process", name).Handler()}
}

// Write implements io.Writer.
func (l *childLogWriter) Write(p []byte) (int, error) {
	l.part = append(l.part, p...)
	for {
		line, rest, whole := bytes.Cut(l.part, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		if err := l.print(line); err != nil {
			return 0, err
		}
		l.part = rest
	}
}

func (l *childLogWriter) print(line []byte) error {
	var entry map[string]any
	var level slog.Level
	d := json.NewDecoder(bytes.NewReader(line))
	d.UseNumber()
	text := func(key string) string {
		s, _ := entry[key].(string)
		return s
	}
	if err := d.Decode(&entry); err != nil || level.UnmarshalText([]byte(text("level"))) != nil {
		if l.inBanner || bytes.HasPrefix(line, []byte("Holdfast node ")) {
			l.inBanner = !bytes.HasPrefix(line, []byte("  try "))
			return nil
		}
		_, err := l.to.Write(append(slices.Clone(line), '\n')) // not a log record; for example, a panic
		return err
	}
	quiet := level < slog.LevelWarn || level == slog.LevelWarn && l.stopping.Load()
	if quiet && entry["script"] == nil && entry["span_id"] == nil && entry["class"] == nil {
		return nil
	}
	at, err := time.Parse(time.RFC3339Nano, text("time"))
	if err != nil {
		at = time.Now()
	}
	record := slog.NewRecord(at.Local(), level, text("msg"), 0)
	for _, key := range slices.Sorted(maps.Keys(entry)) {
		if !slices.Contains([]string{"time", "level", "msg"}, key) {
			record.Add(key, entry[key])
		}
	}
	return l.log.Handle(context.Background(), record)
}
