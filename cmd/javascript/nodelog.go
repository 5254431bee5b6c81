package javascript

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"
)

// childLogWriter converts the JSON log of a child process to console output. It keeps everything
// that scripts log, but only warnings and errors of the node itself.
type childLogWriter struct {
	to   io.Writer
	log  slog.Handler
	part []byte // an incomplete line
}

func newChildLogWriter(to io.Writer, name string) *childLogWriter {
	return &childLogWriter{to: to, log: NewConsoleLogger(to).With("speaker", name).Handler()}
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
		_, err := l.to.Write(append(slices.Clone(line), '\n')) // not a log record; for example, a panic
		return err
	}
	if level < slog.LevelWarn && entry["script"] == nil && !strings.Contains(text("class"), "/") {
		return nil
	}
	at, err := time.Parse(time.RFC3339Nano, text("time"))
	if err != nil {
		at = time.Now()
	}
	record := slog.NewRecord(at.Local(), level, text("msg"), 0)
	for _, key := range slices.Sorted(maps.Keys(entry)) { // sorts class before object
		if !slices.Contains([]string{"time", "level", "msg"}, key) {
			record.Add(key, entry[key])
		}
	}
	return l.log.Handle(context.Background(), record)
}
