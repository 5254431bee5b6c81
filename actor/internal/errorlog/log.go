package errorlog

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Limits on recent errors. At a limit, the oldest entry or object is dropped.
const (
	maxErrorObjects    = 512
	maxErrorsPerObject = 10
	maxErrorTextBytes  = 512
)

// Entry is a failure of an object, or a warning or error that it has logged.
type Entry struct {
	Time  time.Time
	Event string
	Text  string
}

// Log holds the last errors of each object, across its activations. The zero value is empty.
type Log struct {
	mu       sync.Mutex // guards the following fields; leaf lock
	byObject map[actor.ID][]Entry
	order    []actor.ID // the keys of byObject, by the time of their first error
}

// Add records an error.
func (r *Log) Add(object actor.ID, event, text string) {
	shorten := func(s string) string {
		return strings.Clone(strings.ToValidUTF8(s[:min(len(s), maxErrorTextBytes)], ""))
	}
	e := Entry{Time: time.Now(), Event: shorten(event), Text: shorten(text)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byObject == nil {
		r.byObject = make(map[actor.ID][]Entry)
	}
	all, known := r.byObject[object]
	if !known {
		if r.order = append(r.order, object); len(r.order) > maxErrorObjects {
			delete(r.byObject, r.order[0])
			r.order = r.order[1:]
		}
	}
	r.byObject[object] = slices.Insert(all[:min(len(all), maxErrorsPerObject-1)], 0, e)
}

// Forget drops the object's entries.
func (r *Log) Forget(object actor.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.byObject[object]; known {
		delete(r.byObject, object)
		r.order = slices.DeleteFunc(r.order, func(id actor.ID) bool { return id == object })
	}
}

// Of returns the last errors of an object, newest first.
func (r *Log) Of(object actor.ID) []Entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.byObject[object])
}

// Handler returns a handler that passes records to next, and adds warnings and errors to the object's entries.
func (r *Log) Handler(next slog.Handler, object actor.ID) slog.Handler {
	return errorRecorder{next: next, errors: r, object: object}
}

// errorRecorder copies the warnings and errors in an object's log to its recent errors.
type errorRecorder struct {
	next   slog.Handler
	errors *Log
	object actor.ID
}

// Enabled implements slog.Handler.
func (h errorRecorder) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || h.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h errorRecorder) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		var attributes []string
		for a := range r.Attrs {
			if a.Key != "stack" {
				attributes = append(attributes, a.Key+"="+a.Value.Resolve().String())
			}
		}
		h.errors.Add(h.object, r.Message, strings.Join(attributes, " "))
	}
	if !h.next.Enabled(ctx, r.Level) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h errorRecorder) WithAttrs(attributes []slog.Attr) slog.Handler {
	h.next = h.next.WithAttrs(attributes)
	return h
}

// WithGroup implements slog.Handler.
func (h errorRecorder) WithGroup(name string) slog.Handler {
	h.next = h.next.WithGroup(name)
	return h
}
