package forward

import (
	"maps"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// headerTrace carries the caller's span on the request link, as the two values traceparent and
// tracestate. The standard headers cannot serve for that: they are the client's, and may be untrusted.
const headerTrace = "Holdfast-Trace"

// withTrace returns the headers to send for a request that belongs to span. It does not modify h.
func withTrace(h http.Header, span *tracing.Span) http.Header {
	if span == nil {
		return h
	}
	sent := make(http.Header, len(h)+1)
	maps.Copy(sent, h)
	traceparent, tracestate := span.Headers()
	sent[headerTrace] = []string{traceparent, tracestate}
	return sent
}

// takeTrace moves the span of a forwarded request from its headers to its context.
func takeTrace(r *http.Request, tracer *tracing.Tracer) *http.Request {
	values := r.Header[headerTrace]
	delete(r.Header, headerTrace)
	if len(values) != 2 || tracer == nil {
		return r
	}
	return r.WithContext(tracing.WithSpan(r.Context(), tracer.Remote(values[0], values[1])))
}
