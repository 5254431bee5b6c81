package javascript

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// LogEntry is a log line of an object or a Worker.
type LogEntry struct {
	Time   time.Time  `json:"time"`
	Node   string     `json:"node"`
	Level  slog.Level `json:"level"`
	Class  string     `json:"class,omitempty"`  // empty for the Worker
	Object string     `json:"object,omitempty"` // the object's ID
	Text   string     `json:"text"`
}

// tailSubscription is the filter of one 'holdfast tail', stored in the cluster metadata.
type tailSubscription struct {
	Until   time.Time `json:"until"`
	Project string    `json:"project"`
	Class   string    `json:"class,omitempty"`  // empty: all classes and the Worker
	Object  string    `json:"object,omitempty"` // empty: all objects
}

func (l *tailSubscription) matches(project string, e *LogEntry) bool {
	return l.Project == project && (l.Class == "" || l.Class == e.Class) && (l.Object == "" || l.Object == e.Object)
}

// maxCapturedEntries limits the unsent entries of a subscription on one node. Further ones are
// dropped.
const maxCapturedEntries = 1000

// logCapture collects the log entries that match a subscription.
type logCapture struct {
	subscriptions atomic.Pointer[map[string]tailSubscription] // by ID

	mu      sync.Mutex // guards the following field
	entries map[string][]LogEntry
}

func (t *logCapture) setSubscriptions(wanted map[string]tailSubscription) {
	t.subscriptions.Store(&wanted)
}

func (t *logCapture) idle() bool {
	wanted := t.subscriptions.Load()
	return wanted == nil || len(*wanted) == 0
}

// drain returns and removes the captured entries, by subscription ID.
func (t *logCapture) drain() map[string][]LogEntry {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries := t.entries
	t.entries = nil
	return entries
}

func (t *logCapture) add(project string, e *LogEntry) {
	for session, l := range *t.subscriptions.Load() {
		if !l.matches(project, e) {
			continue
		}
		t.mu.Lock()
		if t.entries == nil {
			t.entries = make(map[string][]LogEntry)
		}
		if len(t.entries[session]) < maxCapturedEntries {
			t.entries[session] = append(t.entries[session], *e)
		}
		t.mu.Unlock()
	}
}

// wrap returns a logger that also feeds the capture.
func (t *logCapture) wrap(log *slog.Logger) *slog.Logger {
	return slog.New(&captureHandler{Handler: log.Handler(), capture: t})
}

// captureHandler is the slog.Handler of logCapture.wrap.
type captureHandler struct {
	slog.Handler

	capture *logCapture
	attrs   []slog.Attr
}

// Enabled implements slog.Handler.
func (h *captureHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !h.capture.idle() || h.Handler.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h *captureHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &captureHandler{Handler: h.Handler.WithAttrs(attrs), capture: h.capture, attrs: slices.Concat(h.attrs, attrs)}
}

// WithGroup implements slog.Handler.
func (h *captureHandler) WithGroup(name string) slog.Handler {
	return &captureHandler{Handler: h.Handler.WithGroup(name), capture: h.capture, attrs: h.attrs}
}

// Handle implements slog.Handler.
func (h *captureHandler) Handle(ctx context.Context, r slog.Record) error {
	if !h.capture.idle() {
		h.record(r)
	}
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// record captures r if its script or class attribute names a project.
func (h *captureHandler) record(r slog.Record) {
	e := LogEntry{Time: r.Time, Level: r.Level, Text: r.Message}
	project := ""
	note := func(a slog.Attr) bool {
		switch a.Key {
		case "script":
			project = a.Value.String()
		case "class":
			if script, class, ok := strings.Cut(a.Value.String(), "/"); ok {
				project, e.Class = script, class
			}
		case "object":
			e.Object = a.Value.String()
		default:
			if ShowAttr(a, r.Level) {
				e.Text += "  " + a.String()
			}
		}
		return true
	}
	for _, a := range h.attrs {
		note(a)
	}
	r.Attrs(note)
	if project != "" {
		h.capture.add(project, &e)
	}
}
