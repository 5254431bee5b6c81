package js

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxCauses limits the length of a cause chain, which may be cyclic.
const maxCauses = 5

// thrownError is a copy of a JavaScript exception that is safe to use outside the VM.
type thrownError struct {
	Name    string // empty if the value is not an Error
	Message string
	Stack   string // positions refer to the bundled code, not to the original sources
	Cause   *thrownError

	// These are sent to a calling stub; see remoteError.
	custom     bool
	properties []errorProperty

	// These matter to a durable call.
	refuses bool // the property retryable is false
	code    string
}

// Error returns name and message, as JavaScript would.
func (t *thrownError) Error() string {
	switch {
	case t.Name == "":
		return t.Message
	case t.Message == "":
		return t.Name
	}
	return t.Name + ": " + t.Message
}

// thrown copies an exception out of the VM. It must be called in a turn.
func thrown(value engine.Value) *thrownError {
	t := thrownWith(value, maxCauses)
	if value.IsObject() {
		t.custom, t.properties = hasCustomName(value, t.Name), propertiesOf(value)
		if t.refuses = textOf(value, "retryable") == "false"; t.refuses {
			t.code = textOf(value, "code")
		}
	}
	return t
}

func thrownWith(value engine.Value, causes int) *thrownError {
	if !value.IsObject() {
		return &thrownError{Message: value.Text()}
	}
	t := &thrownError{Name: textOf(value, "name"), Message: textOf(value, "message"), Stack: textOf(value, "stack")}
	if t.Name == "" && t.Message == "" {
		t.Message = "a non-Error object was thrown"
	}
	cause, _ := value.Get("cause") // undefined if a getter throws
	defer cause.Free()
	if !cause.IsNullish() && causes > 0 {
		t.Cause = thrownWith(cause, causes-1)
	}
	return t
}

// textOf returns the text of a property, and "" if there is none or it cannot be read.
func textOf(object engine.Value, name string) string {
	property, err := object.Get(name)
	defer property.Free()
	if err != nil || property.IsNullish() {
		return ""
	}
	return property.Text()
}

func thrownOf(err error) *thrownError {
	if t, ok := errors.AsType[*thrownError](err); ok {
		return t
	}
	if e, ok := errors.AsType[*engine.Exception](err); ok {
		return &thrownError{Name: e.Name, Message: e.Message, Stack: e.Stack}
	}
	if e, ok := errors.AsType[*engine.Error](err); ok {
		return &thrownError{Name: e.Name, Message: e.Message}
	}
	return &thrownError{Name: "Error", Message: err.Error()}
}

// Limits of the history of uncaught exceptions.
const (
	maxFailures     = 100
	maxFailureBytes = 16 << 10 // per message and per stack trace
)

// LogSource identifies the script, and the object if there is one, that produced a log entry or
// failure.
type LogSource struct {
	Script  string `json:"script"`
	Version string `json:"version,omitempty"`
	Class   string `json:"class,omitempty"` // the node's name for the class; empty for the Worker
	Object  string `json:"object,omitempty"`
	Name    string `json:"name,omitempty"` // the object's name, if it has one
	TraceID string `json:"trace_id,omitempty"`

	state *host.State // nil for the Worker
}

// in returns the source with the trace ID of span, which may be nil.
func (from LogSource) in(span *tracing.Span) LogSource {
	from.TraceID = span.TraceID()
	return from
}

// UncaughtError is an error that a script did not catch.
type UncaughtError struct {
	LogSource

	ID      string    `json:"id"` // appears in the response and in the log
	Time    time.Time `json:"time"`
	Event   string    `json:"event"`
	Message string    `json:"message"`
	// Stack holds the message, the source-mapped stack trace and the failing source line, repeated
	// for each cause.
	Stack string `json:"stack"`
}

// Failures returns a script's recent uncaught errors, newest first. A node keeps only the last 100
// errors, counted across all scripts.
func (rt *Runtime) Failures(script string) []UncaughtError {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	found := []UncaughtError{}
	for _, f := range slices.Backward(rt.failures) {
		if f.Script == script {
			found = append(found, f)
		}
	}
	return found
}

// report logs an uncaught exception and adds it to the history.
func (s *Script) report(from LogSource, event string, err error) UncaughtError {
	if errors.Is(err, actor.ErrEnded) {
		return UncaughtError{} // not the script's fault, and the callers already have an error
	}
	id := make([]byte, 8)
	rand.Read(id) // cannot fail
	f := UncaughtError{
		LogSource: from, ID: hex.EncodeToString(id), Time: time.Now(), Event: truncate(event, maxLineBytes),
		Message: truncate(thrownOf(err).Error(), maxFailureBytes), Stack: truncate(s.stacks.describe(err), maxFailureBytes),
	}
	if from.state != nil {
		from.state.RecordError(f.Event, "fault="+f.ID+" error="+f.Message)
		f.state = nil // the history must not keep the activation in memory
	}
	rt := s.runtime
	rt.log(from, f.Event).Error("uncaught exception", "fault", f.ID, "error", f.Stack)
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.failures = append(rt.failures[max(0, len(rt.failures)+1-maxFailures):], f)
	return f
}

// reset reports an error that ends an activation, and returns the reason to give to callers.
func (s *Script) reset(from LogSource, event string, err error) error {
	s.report(from, event, err)
	return errors.New(thrownOf(err).Message)
}

func truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}

func (s *Script) origin() LogSource {
	return LogSource{Script: s.bundle.Script, Version: s.options.Version}
}

func (rt *Runtime) log(from LogSource, event string) *slog.Logger {
	who := []any{"script", from.Script}
	if from.Class != "" {
		who = record.LogAttrs(from.Class, from.Name, from.Object)
	}
	if from.TraceID != "" {
		who = append(who, tracing.LogKey, from.TraceID)
	}
	return rt.cfg.Log.With(append(who, "version", from.Version, "event", event)...)
}
