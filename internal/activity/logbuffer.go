package activity

import (
	"context"
	"encoding"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Limits of a LogBuffer. An entry's attributes beyond maxAttributes or maxEntryBytes are cut off.
const (
	maxLogEntries = 500
	maxEntryBytes = 4 << 10
	maxAttributes = 32
)

// LogEntry is a record of a node's log.
type LogEntry struct {
	Number     uint64      `json:"number"` // counts from 1 in each run of the node; a gap means that entries were dropped
	Time       time.Time   `json:"time"`
	Level      string      `json:"level"`
	Message    string      `json:"message"`
	Attributes []Attribute `json:"attributes"`
	Truncated  bool        `json:"truncated,omitempty"`
}

// Attribute is an attribute of a LogEntry. The keys of groups are joined with dots.
type Attribute struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// LogBuffer retains the newest records of level INFO and above that its loggers have written.
type LogBuffer struct {
	entries ring[LogEntry]
}

// CaptureLog returns a logger that writes to log and to the returned buffer. If log already writes
// to a buffer, CaptureLog returns that one. Components that exist before their node can therefore
// share its buffer.
func CaptureLog(log *slog.Logger) (*slog.Logger, *LogBuffer) {
	if h, ok := log.Handler().(*bufferHandler); ok {
		return log, h.buffer
	}
	b := &LogBuffer{entries: ring[LogEntry]{size: maxLogEntries}}
	return b.Wrap(log), b
}

// Wrap returns a logger that writes to log and to b.
func (b *LogBuffer) Wrap(log *slog.Logger) *slog.Logger {
	return slog.New(&bufferHandler{Handler: log.Handler(), buffer: b})
}

func (b *LogBuffer) after(number uint64) []LogEntry {
	entries, first := b.entries.after(number)
	for i := range entries {
		entries[i].Number = first + uint64(i)
	}
	return entries
}

type bufferHandler struct {
	slog.Handler

	buffer *LogBuffer
	prefix string      // the open groups, each followed by a dot
	attrs  []slog.Attr // their keys include the prefix
}

// WithAttrs implements slog.Handler.
func (h *bufferHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	all := slices.Concat(h.attrs, attrs)
	for i := len(h.attrs); i < len(all); i++ {
		all[i].Key = h.prefix + all[i].Key
	}
	return &bufferHandler{Handler: h.Handler.WithAttrs(attrs), buffer: h.buffer, prefix: h.prefix, attrs: all}
}

// WithGroup implements slog.Handler.
func (h *bufferHandler) WithGroup(name string) slog.Handler {
	return &bufferHandler{Handler: h.Handler.WithGroup(name), buffer: h.buffer, prefix: h.prefix + name + ".", attrs: h.attrs}
}

// Handle implements slog.Handler.
func (h *bufferHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		b := entryBuilder{left: maxEntryBytes}
		b.entry = LogEntry{Time: r.Time.UTC(), Level: r.Level.String(), Attributes: []Attribute{}}
		b.entry.Message = b.fit(r.Message)
		for _, a := range h.attrs {
			b.add("", a)
		}
		r.Attrs(func(a slog.Attr) bool {
			b.add(h.prefix, a)
			return true
		})
		h.buffer.entries.add(b.entry)
	}
	return h.Handler.Handle(ctx, r)
}

// entryBuilder converts attributes to text, so that the buffer keeps no values of the caller alive.
type entryBuilder struct {
	entry LogEntry
	left  int // bytes
}

func (b *entryBuilder) add(prefix string, a slog.Attr) {
	if b.left == 0 || len(b.entry.Attributes) == maxAttributes {
		b.entry.Truncated = true
		return
	}
	value := a.Value.Resolve()
	if value.Kind() != slog.KindGroup {
		b.entry.Attributes = append(b.entry.Attributes, Attribute{Key: b.fit(prefix + a.Key), Value: b.fit(format(value))})
		return
	}
	if a.Key != "" {
		prefix += a.Key + "."
	}
	for _, member := range value.Group() {
		b.add(prefix, member)
	}
}

// format prefers MarshalText, as the handlers of package slog do, because a type may use that method
// to hide a secret.
func format(value slog.Value) string {
	if value.Kind() != slog.KindAny {
		return value.String()
	}
	marshaler, ok := value.Any().(encoding.TextMarshaler)
	if v := reflect.ValueOf(marshaler); !ok || v.Kind() == reflect.Pointer && v.IsNil() {
		return value.String()
	}
	text, err := marshaler.MarshalText()
	if err != nil {
		return "!ERROR:" + err.Error()
	}
	return string(text)
}

// fit returns a copy of as much of text as the entry has room for. The copy matters because text
// may be part of a much larger string.
func (b *entryBuilder) fit(text string) string {
	if len(text) > b.left {
		text, b.entry.Truncated = text[:b.left], true
	}
	b.left -= len(text)
	return strings.Clone(text)
}
