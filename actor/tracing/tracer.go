package tracing

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/time/rate"
)

const (
	// UntrustedRate is how many traces per second all untrusted clients together can make a node sample.
	UntrustedRate = 10

	// Longer headers are ignored. The second limit is the one that W3C Trace Context recommends.
	maxTraceparentBytes = 128
	maxTracestateBytes  = 512

	scope = "github.com/holdfast-dev/holdfast"
)

// The headers of W3C Trace Context, as keys of a propagation.MapCarrier.
const (
	keyTraceparent = "traceparent"
	keyTracestate  = "tracestate"
)

// A RootSampler is a provider that decides whether to sample a new trace before any span exists. The
// SDK decides only while it starts a span, which takes about 2% of the CPU time of a small request.
type RootSampler interface {
	// SampleRoot returns the ID of a new trace that the provider will record, or false.
	SampleRoot() (id trace.TraceID, sampled bool)
}

// Tracer starts the traces of one node. It is safe for concurrent use.
type Tracer struct {
	tracer    trace.Tracer
	roots     RootSampler // nil if the provider is not one
	node      attribute.KeyValue
	kinds     [trace.SpanKindConsumer + 1]trace.SpanStartOption // built once, because each option is an allocation
	untrusted *rate.Limiter

	spans, ignored atomic.Uint64
}

// New returns a tracer for the named node, or nil if provider is nil.
func New(provider trace.TracerProvider, node string) *Tracer {
	if provider == nil {
		return nil
	}
	t := &Tracer{
		tracer: provider.Tracer(scope), node: attribute.String("holdfast.node", node), untrusted: rate.NewLimiter(UntrustedRate, UntrustedRate),
	}
	t.roots, _ = provider.(RootSampler)
	for kind := range t.kinds {
		t.kinds[kind] = trace.WithSpanKind(trace.SpanKind(kind))
	}
	return t
}

// Stats are the counters of a Tracer.
type Stats struct {
	Spans   uint64 // spans started and recorded
	Ignored uint64 // sampled trace contexts that were ignored because of UntrustedRate
}

// Stats returns the tracer's counters.
func (t *Tracer) Stats() Stats {
	if t == nil {
		return Stats{}
	}
	return Stats{Spans: t.spans.Load(), Ignored: t.ignored.Load()}
}

// Now returns the current time, or the zero time if tracing is disabled.
func (t *Tracer) Now() time.Time {
	if t == nil {
		return time.Time{}
	}
	return time.Now()
}

// Request starts the span of a client request that arrived at the given time. The caller must end
// it with [Span.EndRequest]. The parent is the span in the request's context, which the embedding
// program has started, or else the one in the traceparent header.
//
// A client that chooses its trace ID or flags also chooses what the sampler decides. The header of an
// untrusted client therefore counts only if it asks for sampling, and only up to UntrustedRate.
// Otherwise the request starts a new trace, as if it had no header.
func (t *Tracer) Request(r *http.Request, arrived time.Time, trusted bool) *Span {
	if t == nil {
		return nil
	}
	const name, kind = "request", trace.SpanKindServer
	if trace.SpanContextFromContext(r.Context()).IsValid() {
		return t.start(r.Context(), name, kind, arrived)
	}
	if parents := r.Header["Traceparent"]; len(parents) == 1 {
		if remote := t.clientContext(parents[0], r.Header.Get("Tracestate"), trusted); remote.IsValid() {
			return t.start(trace.ContextWithRemoteSpanContext(context.Background(), remote), name, kind, arrived)
		}
	}
	return t.startRoot(name, kind, arrived)
}

func (t *Tracer) clientContext(traceparent, tracestate string, trusted bool) trace.SpanContext {
	if trusted {
		return parse(traceparent, tracestate)
	}
	remote := parse(traceparent, "")
	if !remote.IsSampled() {
		return trace.SpanContext{}
	}
	if !t.untrusted.Allow() {
		t.ignored.Add(1)
		return trace.SpanContext{}
	}
	return remote
}

// parse returns an invalid context if traceparent is malformed.
func parse(traceparent, tracestate string) trace.SpanContext {
	if len(traceparent) > maxTraceparentBytes {
		return trace.SpanContext{}
	}
	if len(tracestate) > maxTracestateBytes {
		tracestate = ""
	}
	carrier := propagation.MapCarrier{keyTraceparent: traceparent, keyTracestate: tracestate}
	return trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier))
}

// Remote returns the span of a peer, given the results of its [Span.Headers]. The span serves only as
// a parent, and must not be ended.
func (t *Tracer) Remote(traceparent, tracestate string) *Span {
	if t == nil {
		return nil
	}
	return t.Adopt(trace.ContextWithRemoteSpanContext(context.Background(), parse(traceparent, tracestate)))
}

// Adopt is like [SpanOf], but also finds a span that the embedding program has started. The span
// serves only as a parent, and must not be ended.
func (t *Tracer) Adopt(ctx context.Context) *Span {
	if t == nil {
		return nil
	}
	if s := SpanOf(ctx); s != nil && s.tracer == t {
		return s
	}
	return t.wrap(trace.SpanFromContext(ctx))
}

func (t *Tracer) wrap(span trace.Span) *Span {
	if sc := span.SpanContext(); sc.IsValid() {
		return &Span{tracer: t, span: span, sampled: sc.IsSampled()}
	}
	return nil
}

// startRoot starts a new trace. It returns nil if the trace is not sampled.
func (t *Tracer) startRoot(name string, kind trace.SpanKind, at time.Time) *Span {
	parent := context.Background()
	if t.roots != nil {
		id, sampled := t.roots.SampleRoot()
		if !sampled {
			return nil
		}
		// Without a span ID this context is not a parent, but the SDK takes the trace ID from it.
		parent = trace.ContextWithSpanContext(parent, trace.NewSpanContext(trace.SpanContextConfig{TraceID: id}))
	}
	return t.start(parent, name, kind, at)
}

// start starts a span below the one in parent, if there is one. A new trace that is not sampled is
// dropped at once, so that nothing is spent on passing it on.
func (t *Tracer) start(parent context.Context, name string, kind trace.SpanKind, at time.Time) *Span {
	_, span := t.tracer.Start(parent, name, t.kinds[kind], trace.WithTimestamp(at))
	switch {
	case span.IsRecording():
		t.spans.Add(1)
		span.SetAttributes(t.node)
		return &Span{tracer: t, span: span, sampled: true}
	case trace.SpanContextFromContext(parent).IsValid():
		return &Span{tracer: t, span: span}
	}
	return nil
}
