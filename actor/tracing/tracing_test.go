package tracing_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// The second half of the trace ID is so low that every ratio sampler selects it.
const (
	clientTrace = "4bf92f3577b34da60000000000000001"
	sampled     = "00-" + clientTrace + "-00f067aa0ba902b7-01"
	unsampled   = "00-" + clientTrace + "-00f067aa0ba902b7-00"
)

func newTracer(sampler sdktrace.Sampler) (*tracing.Tracer, *tracetest.SpanRecorder) {
	recorder := tracetest.NewSpanRecorder()
	return tracing.New(sdktrace.NewTracerProvider(sdktrace.WithSampler(sampler), sdktrace.WithSpanProcessor(recorder)), "a"), recorder
}

func request(traceparent, tracestate string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	if traceparent != "" {
		r.Header.Set("Traceparent", traceparent)
		r.Header.Set("Tracestate", tracestate)
	}
	return r
}

func TestClientContext(t *testing.T) {
	for _, tc := range []struct {
		name, traceparent, tracestate string
		trusted                       bool
		want                          string // the flags and the state that are passed on
	}{
		{"no header", "", "", true, "none"},
		{"trusted", sampled, "a=b", true, "01 a=b"},
		{"trusted, not sampled", unsampled, "a=b", true, "00 a=b"},
		{"trusted, long state", sampled, "a=" + strings.Repeat("x", 255) + ",b=" + strings.Repeat("x", 255), true, "01 "},
		{"untrusted", sampled, "a=b", false, "01 "},
		{"untrusted, not sampled", unsampled, "a=b", false, "none"},
		{"malformed", "00-" + clientTrace, "", true, "none"},
		{"long", "01" + sampled[2:] + "-" + strings.Repeat("0", 100), "", true, "none"},
	} {
		tracer, _ := newTracer(sdktrace.ParentBased(sdktrace.NeverSample()))
		got := "none"
		if span := tracer.Request(request(tc.traceparent, tc.tracestate), time.Now(), tc.trusted); span != nil {
			traceparent, tracestate := span.Headers()
			got = traceparent[len(traceparent)-2:] + " " + tracestate
			if span.TraceID() != clientTrace {
				t.Errorf("%s: trace ID = %s, want %s", tc.name, span.TraceID(), clientTrace)
			}
		}
		if got != tc.want {
			t.Errorf("%s: passed on %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestUntrustedClientsCannotForceSampling(t *testing.T) {
	rare := sdktrace.TraceIDRatioBased(1e-15)
	for name, sampler := range map[string]sdktrace.Sampler{"by flag": sdktrace.ParentBased(rare), "by trace ID": rare} {
		synctest.Test(t, func(t *testing.T) {
			tracer, _ := newTracer(sampler)
			count := func(traceparent string, trusted bool) (n int) {
				for range 1000 {
					if tracer.Request(request(traceparent, ""), time.Now(), trusted).Sampled() {
						n++
					}
				}
				return n
			}
			for range 2 {
				if got := count(unsampled, false) + count(sampled, false); got != tracing.UntrustedRate {
					t.Errorf("%s: %d untrusted requests were sampled in one second, want %d", name, got, tracing.UntrustedRate)
				}
				if got := count(sampled, true); got != 1000 {
					t.Errorf("%s: %d trusted requests were sampled, want 1000", name, got)
				}
				time.Sleep(time.Second)
			}
			if got, want := tracer.Stats().Ignored, uint64(2*(1000-tracing.UntrustedRate)); got != want {
				t.Errorf("%s: Ignored = %d, want %d", name, got, want)
			}
		})
	}
}

func TestChildrenAreLimited(t *testing.T) {
	tracer, recorder := newTracer(sdktrace.AlwaysSample())
	root := tracer.Event(tracing.Alarm, "Thing", actor.ID{}, time.Now())
	for range 2 * tracing.MaxChildren {
		root.Commit(1).End(nil)
	}
	if got := len(recorder.Ended()); got != tracing.MaxChildren {
		t.Errorf("%d spans, want %d", got, tracing.MaxChildren)
	}
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestSpansHoldNoSecrets(t *testing.T) {
	tracer, recorder := newTracer(sdktrace.AlwaysSample())
	r := httptest.NewRequest("SECRET", "http://user:secret@example.com/secret?secret", strings.NewReader("secret"))
	r.Header.Set("Authorization", "secret")
	r.Header.Set("Traceparent", sampled)
	r.Header.Set("Tracestate", "a=secret")
	root := tracer.Request(r, time.Now(), false)
	root.SetRoute(r)
	var sent http.Header
	root.Transport(roundTripFunc(func(r *http.Request) (*http.Response, error) {
		sent = r.Header
		return nil, errors.New("secret")
	})).RoundTrip(r)
	root.EndRequest(r.Method, "", http.StatusOK, "")

	spans := recorder.Ended()
	if len(spans) != 2 {
		t.Fatalf("%d spans, want 2", len(spans))
	}
	for _, span := range spans {
		all := fmt.Sprint(span.Name(), span.Status(), span.Events(), span.SpanContext().TraceState())
		for _, a := range span.Attributes() {
			all += fmt.Sprint(" ", a.Value.AsInterface())
		}
		if strings.Contains(strings.ToLower(all), "secret") {
			t.Errorf("a span holds a secret: %s", all)
		}
	}
	want := "00-" + clientTrace + "-" + spans[0].SpanContext().SpanID().String() + "-01"
	if sent.Get("Traceparent") != want || sent["Tracestate"] != nil {
		t.Errorf("the outgoing request has headers %v, want traceparent %s and no tracestate", sent, want)
	}
}

// untracedWork makes the calls that a forwarded request with a write and an outgoing call causes.
func untracedWork(ctx context.Context, span *tracing.Span, r *http.Request) {
	ctx = tracing.WithSpan(ctx, span.Forward("b"))
	span.Waited(tracing.OwnerWait, span.Now())
	handler := tracing.SpanOf(ctx).ObjectRequest("Thing", actor.ID{}, time.Time{}).Handler(time.Time{}, false)
	handler.Call("Thing", actor.ID{}).End(nil)
	handler.Commit(1).End(actor.ErrRejected)
	handler.SetRoute(r)
	handler.SetStatus(http.StatusOK)
	span.EndRequest(r.Method, "Thing", http.StatusOK, "")
}

func TestUntracedWorkAllocatesNothing(t *testing.T) {
	var disabled *tracing.Tracer
	r, ctx := request(sampled, ""), t.Context()
	allocations := testing.AllocsPerRun(100, func() {
		untracedWork(ctx, disabled.Request(r, disabled.Now(), true), r)
		untracedWork(ctx, disabled.Event(tracing.SocketMessage, "Thing", actor.ID{}, time.Time{}), r)
		untracedWork(ctx, disabled.Adopt(ctx), r)
	})
	if allocations != 0 {
		t.Errorf("%v allocations, want 0", allocations)
	}
}

// BenchmarkUnsampled measures all that tracing adds to a request that is not sampled, with a provider
// that is not a RootSampler.
func BenchmarkUnsampled(b *testing.B) {
	tracer, _ := newTracer(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(1e-15)))
	r := request("", "")
	b.ReportAllocs()
	for b.Loop() {
		untracedWork(r.Context(), tracer.Request(r, tracer.Now(), false), r)
	}
}
