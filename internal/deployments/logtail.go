package deployments

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cluster"
)

// 'holdfast tail' polls one node, but objects run on all of them. A subscription is therefore
// published in the cluster metadata, and every node sends matching log entries to one buffer
// object, which the polled node reads. Delivery is best effort: nothing is written to disk.

const (
	// tailBufferClass contains a slash, so clients and projects cannot address the class.
	tailBufferClass = "js/log-session"
	// maxBufferedEntries limits a logTailObject. The oldest entries are dropped first.
	maxBufferedEntries = 10_000
	// subscriptionTTL is how long a subscription outlives its last renewal.
	subscriptionTTL = time.Minute
	// TailInterval is how often nodes forward log entries.
	TailInterval = 200 * time.Millisecond

	subscriptionPrefix = "log/" // in the cluster metadata
)

// logTailObject collects the log entries of one subscription and numbers them from 0.
type logTailObject struct {
	entries []LogEntry
	dropped int
}

func newTailBufferClass() actor.Class {
	return actor.ClassOf(
		func(context.Context, actor.State) (*logTailObject, error) { return new(logTailObject), nil },
		actor.Method("add", (*logTailObject).Add), actor.Method("read", (*logTailObject).Read),
	)
}

// Add appends entries.
func (s *logTailObject) Add(_ context.Context, entries []LogEntry) (struct{}, error) {
	s.entries = append(s.entries, entries...)
	if more := len(s.entries) - maxBufferedEntries; more > 0 {
		s.entries = slices.Delete(s.entries, 0, more)
		s.dropped += more
	}
	return struct{}{}, nil
}

// LogPage is a page of log entries. Next is the number of the first entry of the next page.
type LogPage struct {
	Entries []LogEntry `json:"entries"`
	Next    int        `json:"next"`
}

// Read returns a page of entries, starting at the given entry number. If that number is out of
// range, for example because the object was reactivated, Read starts at the oldest entry.
func (s *logTailObject) Read(_ context.Context, from int) (LogPage, error) {
	first := from - s.dropped
	if first < 0 || first > len(s.entries) {
		first = 0
	}
	const most = 1000
	entries := s.entries[first:min(len(s.entries), first+most)]
	return LogPage{Entries: append([]LogEntry{}, entries...), Next: s.dropped + first + len(entries)}, nil
}

// active reports whether the subscription has not expired, and was not renewed by a clock that is far ahead.
func (l tailSubscription) active() bool {
	left := time.Until(l.Until)
	return left > 0 && left <= 2*subscriptionTTL
}

func activeSubscriptions(metadata map[string]cluster.Metadata) map[string]tailSubscription {
	all := make(map[string]tailSubscription)
	for name, item := range metadata {
		var l tailSubscription
		if id, ok := strings.CutPrefix(name, subscriptionPrefix); ok && json.Unmarshal(item.Body, &l) == nil && l.active() {
			all[id] = l
		}
	}
	return all
}

// logTailService forwards this node's log entries and serves the tail endpoints.
type logTailService struct {
	host    *ScriptHost
	capture *logCapture
}

// forward sends captured entries to their buffers until ctx ends.
func (s logTailService) forward(ctx context.Context) {
	tick := time.NewTicker(TailInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var sending sync.WaitGroup
		for id, entries := range s.capture.drain() {
			for i := range entries {
				entries[i].Node = s.host.node.Name()
			}
			sending.Go(func() {
				for part := range slices.Chunk(entries, 50) { // an entry is at most 16 KiB
					if _, err := actor.Invoke[struct{}](ctx, s.host.node.Object(tailBufferClass, id), "add", part); err != nil {
						return // best effort
					}
				}
			})
		}
		sending.Wait()
	}
}

// subscribe creates a subscription and returns its ID.
func (s logTailService) subscribe(r *http.Request) (any, error) {
	query := r.URL.Query()
	l := tailSubscription{Project: r.PathValue("project"), Class: query.Get("class"), Object: query.Get("object")}
	if name := query.Get("name"); name != "" {
		object := s.host.node.Object(qualifiedClassName(l.Project, l.Class), name)
		if err := object.Err(); err != nil {
			return nil, adminError(http.StatusNotFound, "no_object", "%v", err)
		}
		l.Object = object.ID().String()
	}
	metadata, _ := s.host.cluster().Metadata()
	now := activeSubscriptions(metadata)
	for name, item := range metadata { // remove expired subscriptions
		if id, ok := strings.CutPrefix(name, subscriptionPrefix); ok && now[id] == (tailSubscription{}) {
			err := s.host.cluster().WriteMetadata(r.Context(), name, item.Revision, nil)
			if err != nil && !errors.Is(err, cluster.ErrMetadataConflict) {
				return nil, err
			}
		}
	}
	id := strconv.FormatInt(time.Now().UnixNano(), 36)
	return id, s.renew(r.Context(), id, l, 0)
}

func (s logTailService) renew(ctx context.Context, id string, l tailSubscription, revision uint64) error {
	l.Until = time.Now().Add(subscriptionTTL)
	body, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return s.host.cluster().WriteMetadata(ctx, subscriptionPrefix+id, revision, body)
}

// poll returns the next entries and renews the subscription.
func (s logTailService) poll(r *http.Request) (any, error) {
	id := r.PathValue("session")
	from, err := strconv.Atoi(r.URL.Query().Get("from"))
	if err != nil {
		return nil, adminError(http.StatusBadRequest, "bad_number", "'from' must be a number: the 'next' field of the previous response.")
	}
	metadata, _ := s.host.cluster().Metadata()
	if l, ok := activeSubscriptions(metadata)[id]; ok && time.Until(l.Until) < subscriptionTTL/2 {
		err := s.renew(r.Context(), id, l, metadata[subscriptionPrefix+id].Revision)
		if err != nil && !errors.Is(err, cluster.ErrMetadataConflict) {
			return nil, err
		}
	}
	return actor.Invoke[LogPage](r.Context(), s.host.node.Object(tailBufferClass, id), "read", from)
}

func (s logTailService) unsubscribe(r *http.Request) (any, error) {
	name := subscriptionPrefix + r.PathValue("session")
	metadata, _ := s.host.cluster().Metadata()
	return struct{}{}, s.host.cluster().WriteMetadata(r.Context(), name, metadata[name].Revision, nil)
}

// LogEntry is a log line of an object or a Worker.
type LogEntry struct {
	Time   time.Time  `json:"time"`
	Node   string     `json:"node"`
	Level  slog.Level `json:"level"`
	Class  string     `json:"class,omitempty"`  // empty for the Worker
	Object string     `json:"object,omitempty"` // the object's ID
	Name   string     `json:"name,omitempty"`   // the object's name, if it has one
	Text   string     `json:"text"`
}

// tailSubscription is the filter of one 'holdfast tail', stored in the cluster metadata.
type tailSubscription struct {
	Until   time.Time `json:"until"`
	Project string    `json:"project"`
	Class   string    `json:"class,omitempty"`  // if empty, all classes and the Worker match
	Object  string    `json:"object,omitempty"` // if empty, all objects match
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

// wrap returns a logger that sends each record both to log and to t.
func (t *logCapture) wrap(log *slog.Logger) *slog.Logger {
	return slog.New(&logCaptureHandler{Handler: log.Handler(), capture: t})
}

type logCaptureHandler struct {
	slog.Handler

	capture *logCapture
	attrs   []slog.Attr
}

// Enabled implements slog.Handler.
func (h *logCaptureHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !h.capture.idle() || h.Handler.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h *logCaptureHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logCaptureHandler{Handler: h.Handler.WithAttrs(attrs), capture: h.capture, attrs: slices.Concat(h.attrs, attrs)}
}

// WithGroup implements slog.Handler.
func (h *logCaptureHandler) WithGroup(name string) slog.Handler {
	return &logCaptureHandler{Handler: h.Handler.WithGroup(name), capture: h.capture, attrs: h.attrs}
}

// Handle implements slog.Handler.
func (h *logCaptureHandler) Handle(ctx context.Context, r slog.Record) error {
	if !h.capture.idle() {
		h.record(r)
	}
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// record captures r if its script or class attribute names a project.
func (h *logCaptureHandler) record(r slog.Record) {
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
		case record.LogKeyName:
			e.Name = a.Value.String()
		default:
			if record.ShowAttr(a, r.Level) {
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
