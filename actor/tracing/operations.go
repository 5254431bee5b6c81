package tracing

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// This file defines the spans. docs/operations/tracing.md describes them for operators.

// maxTextBytes limits an attribute whose text an application chooses.
const maxTextBytes = 256

func text(key, value string) attribute.KeyValue {
	return attribute.String(key, strings.ToValidUTF8(value[:min(len(value), maxTextBytes)], ""))
}

func objectAttributes(class string, object actor.ID) []attribute.KeyValue {
	return []attribute.KeyValue{text("holdfast.class", class), attribute.String("holdfast.object", object.String())}
}

// knownMethod keeps a client's arbitrary text out of spans.
func knownMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
		return method
	}
	return other
}

// EndRequest ends the span of [Tracer.Request]. class is empty unless the request names a class that
// exists. status is 0 if the response was aborted, and code is the runtime's error code, if any.
func (s *Span) EndRequest(method, class string, status int, code string) {
	if !s.Sampled() {
		return
	}
	method = knownMethod(method)
	s.span.SetName(strings.TrimSpace(strings.Replace(method, other, "HTTP", 1) + " " + class))
	s.span.SetAttributes(attribute.String("http.request.method", method))
	if class != "" {
		s.span.SetAttributes(text("holdfast.class", class))
	}
	s.SetStatus(status)
	if status == 0 {
		s.failWith("aborted")
	} else if code != "" {
		s.span.SetAttributes(attribute.String("error.type", code))
	}
	s.span.End()
}

// A Wait is the name of a span in which nothing runs.
type Wait string

// The waits that are recorded by [Span.Waited].
const (
	AdmissionWait  Wait = "admission wait"
	OwnerWait      Wait = "owner wait"
	OutputGateWait Wait = "output gate wait"
)

// minWait is the shortest Wait that is worth a span. Most operations do not wait at all.
const minWait = time.Millisecond

// Waited records a wait that ends now, unless it was too short to matter.
func (s *Span) Waited(wait Wait, since time.Time) { s.WaitedUntil(wait, since, s.Now()) }

// WaitedUntil is like Waited for a wait that ended earlier.
func (s *Span) WaitedUntil(wait Wait, since, until time.Time) {
	if !s.Sampled() || until.Sub(since) < minWait {
		return
	}
	if child := s.child(string(wait), trace.SpanKindInternal, since); child != nil {
		child.span.End(trace.WithTimestamp(until))
	}
}

// Forward starts the span of one attempt to run a request on a peer.
func (s *Span) Forward(peer string) *Span {
	if !s.Sampled() {
		return s
	}
	return s.child("forward", trace.SpanKindClient, time.Now(), text("holdfast.peer", peer))
}

// Call starts the span of a call to an object by another object, a Worker or the embedding program.
func (s *Span) Call(class string, object actor.ID) *Span {
	if !s.Sampled() {
		return s
	}
	return s.child("call "+class, trace.SpanKindClient, time.Now(), objectAttributes(class, object)...)
}

// Worker starts the span of a Worker's fetch handler.
func (s *Span) Worker(script, version string) *Span {
	if !s.Sampled() {
		return s
	}
	return s.child("worker "+script, trace.SpanKindInternal, time.Now(), text("holdfast.script.version", version))
}

// An Event is the name of the span that covers an invocation, from the mailbox to its last output.
type Event string

// The events that start a trace; see [Tracer.Event].
const (
	SocketMessage Event = "socket message"
	SocketClose   Event = "socket close"
	Alarm         Event = "alarm"
)

// Event starts a trace for an event that was posted to an object's mailbox at the given time.
func (t *Tracer) Event(event Event, class string, object actor.ID, posted time.Time) *Span {
	if t == nil {
		return nil
	}
	s := t.startRoot(string(event), trace.SpanKindConsumer, posted)
	if s != nil {
		s.span.SetName(string(event) + " " + class)
		s.span.SetAttributes(objectAttributes(class, object)...)
	}
	return s
}

// DurableCall is like [Span.ObjectRequest] for an attempt of a durable call, or of its failure method.
func (s *Span) DurableCall(class string, object actor.ID, posted time.Time) *Span {
	if !s.Sampled() {
		return s
	}
	return s.child("durable call "+class, trace.SpanKindConsumer, posted, objectAttributes(class, object)...)
}

// ObjectRequest is like [Tracer.Event] for a request, which continues the trace of its caller s.
func (s *Span) ObjectRequest(class string, object actor.ID, posted time.Time) *Span {
	if !s.Sampled() {
		return s
	}
	return s.child("request "+class, trace.SpanKindServer, posted, objectAttributes(class, object)...)
}

// Handler records the time that an event has spent in the mailbox, and starts the span of its handler.
// activated means that the object was loaded and constructed during that time.
func (s *Span) Handler(posted time.Time, activated bool) *Span {
	if !s.Sampled() {
		return s
	}
	s.child("mailbox wait", trace.SpanKindInternal, posted, attribute.Bool("holdfast.activated", activated)).End(nil)
	return s.child("handler", trace.SpanKindInternal, time.Now())
}

// SetRoute records which code of a class has served r: an RPC method, or a pattern of an http.ServeMux.
func (s *Span) SetRoute(r *http.Request) {
	if !s.Sampled() {
		return
	}
	if method := requestmeta.RPCOf(r); method != "" {
		s.span.SetAttributes(text("rpc.method", method))
	} else if r.Pattern != "" {
		s.span.SetAttributes(text("http.route", r.Pattern))
	}
}

// Commit starts the span of a batch, which lasts until the batch is replicated and applied.
func (s *Span) Commit(bytes int) *Span {
	if !s.Sampled() {
		return s
	}
	return s.child("commit", trace.SpanKindInternal, time.Now(), attribute.Int("holdfast.batch.bytes", bytes))
}

// Transport returns a transport that records each request below s, until its response begins, and
// sends the trace context to the server. If s is nil, it returns next.
func (s *Span) Transport(next http.RoundTripper) http.RoundTripper {
	if s == nil {
		return next
	}
	return transport{s, next}
}

type transport struct {
	parent *Span
	next   http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	s := t.parent
	if s.Sampled() {
		s = s.child("fetch", trace.SpanKindClient, time.Now(),
			attribute.String("http.request.method", knownMethod(r.Method)), text("server.address", r.URL.Hostname()))
	}
	if s == nil {
		return t.next.RoundTrip(r)
	}
	r = r.Clone(r.Context())
	traceparent, tracestate := s.Headers()
	r.Header.Set("Traceparent", traceparent)
	if r.Header.Del("Tracestate"); tracestate != "" {
		r.Header.Set("Tracestate", tracestate)
	}
	response, err := t.next.RoundTrip(r)
	if err == nil && s.Sampled() {
		s.SetStatus(response.StatusCode)
		if response.StatusCode >= http.StatusBadRequest { // for an HTTP client, these are failures too
			s.failWith(strconv.Itoa(response.StatusCode))
		}
	}
	s.End(err)
	return response, err
}
