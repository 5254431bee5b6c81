package tracing

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-dev/holdfast/actor"
)

// MaxChildren limits the children of one span. Further work, such as the commits of a response that
// streams for hours, is not traced.
const MaxChildren = 256

// A Span is an operation in a trace. If the trace is not sampled, the span records nothing and only
// passes on the client's trace context. It is safe for concurrent use, and only its first end counts.
type Span struct {
	tracer   *Tracer
	span     trace.Span
	sampled  bool
	children atomic.Int64
}

type spanKey struct{}

// WithSpan returns a context whose current span is s, which may be nil.
func WithSpan(ctx context.Context, s *Span) context.Context {
	if SpanOf(ctx) == s {
		return ctx
	}
	var span trace.Span
	if s != nil {
		span = s.span
	}
	return context.WithValue(trace.ContextWithSpan(ctx, span), spanKey{}, s)
}

// SpanOf returns the current span of a context that derives from WithSpan, or nil. If the code of a
// class has since started a span of its own, SpanOf returns that one.
func SpanOf(ctx context.Context) *Span {
	s, _ := ctx.Value(spanKey{}).(*Span)
	if s == nil {
		return nil
	}
	if inner := trace.SpanFromContext(ctx); inner.SpanContext().SpanID() != s.span.SpanContext().SpanID() {
		return s.tracer.wrap(inner)
	}
	return s
}

// Sampled reports whether the span is recorded.
func (s *Span) Sampled() bool { return s != nil && s.sampled }

// TraceID returns 32 hexadecimal digits, or "" if s is nil.
func (s *Span) TraceID() string {
	if s == nil {
		return ""
	}
	return s.span.SpanContext().TraceID().String()
}

// Headers returns the values of the W3C Trace Context headers that make s the parent. s must not be nil.
func (s *Span) Headers() (traceparent, tracestate string) {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(trace.ContextWithSpan(context.Background(), s.span), carrier)
	return carrier[keyTraceparent], carrier[keyTracestate]
}

// Now returns the current time, or the zero time if the span is not sampled.
func (s *Span) Now() time.Time {
	if !s.Sampled() {
		return time.Time{}
	}
	return time.Now()
}

// child starts a span below s, which must be sampled. It returns nil after MaxChildren calls.
func (s *Span) child(name string, kind trace.SpanKind, at time.Time, attributes ...attribute.KeyValue) *Span {
	if s.children.Add(1) > MaxChildren {
		return nil
	}
	child := s.tracer.start(trace.ContextWithSpan(context.Background(), s.span), name, kind, at)
	if child.Sampled() {
		child.span.SetAttributes(attributes...)
	}
	return child
}

// Fail marks the span as failed, unless err is nil. It records the kind of err, but not its text.
func (s *Span) Fail(err error) {
	if err != nil && s.Sampled() {
		s.failWith(errorType(err))
	}
}

func (s *Span) failWith(errorType string) {
	s.span.SetAttributes(attribute.String("error.type", errorType))
	s.span.SetStatus(codes.Error, errorType)
}

// End ends the span, as failed if err is not nil.
func (s *Span) End(err error) {
	if s.Sampled() && s.span.IsRecording() {
		s.Fail(err)
		s.span.End()
	}
}

// SetStatus records the status of an HTTP response. A server error marks the span as failed.
func (s *Span) SetStatus(status int) {
	if !s.Sampled() || status == 0 {
		return
	}
	s.span.SetAttributes(attribute.Int("http.response.status_code", status))
	if status >= http.StatusInternalServerError {
		s.failWith(strconv.Itoa(status))
	}
}

// other is the value that the semantic conventions define for an unknown error type or method.
const other = "_OTHER"

func errorType(err error) string {
	if _, failed := errors.AsType[*actor.FaultError](err); failed {
		return "object_failed"
	}
	for _, known := range [...]struct {
		err  error
		name string
	}{
		{actor.ErrOutcomeUnknown, "outcome_unknown"},
		{actor.ErrHandlerTimeout, "handler_timeout"},
		{actor.ErrCallerLeft, "caller_left"},
		{actor.ErrAborted, "aborted"},
		{actor.ErrEnded, "activation_ended"},
		{actor.ErrNotOwner, "not_owner"},
		{actor.ErrOverloaded, "overloaded"},
		{actor.ErrStorageFull, "storage_full"},
		{actor.ErrClosing, "closing"},
		{actor.ErrRejected, "rejected"},
	} {
		if errors.Is(err, known.err) {
			return known.name
		}
	}
	return other
}
