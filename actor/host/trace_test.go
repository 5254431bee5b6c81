package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// tracedNode is a testNode that samples every trace.
type tracedNode struct {
	*testNode
	tracer   *tracing.Tracer
	recorder *tracetest.SpanRecorder
}

func withTracing(t *testing.T, class actor.Class, test func(b tracedNode)) {
	t.Helper()
	recorder := tracetest.NewSpanRecorder()
	tracer := tracing.New(sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.AlwaysSample()), sdktrace.WithSpanProcessor(recorder)), "a")
	inBubbleOf(t, class, host.Config{Tracer: tracer}, func(b *testNode) { test(tracedNode{b, tracer, recorder}) })
}

// beginTraced is like begin, but the request belongs to a new trace. The trace's root is never ended.
func (b tracedNode) beginTraced(path string) (_ *hosttest.Call, traceID string) {
	r := httptest.NewRequest(http.MethodPost, path, http.NoBody)
	root := b.tracer.Request(r, time.Now(), false)
	call := b.StartRequest(b.thing, r.WithContext(tracing.WithSpan(r.Context(), root)))
	synctest.Wait()
	return call, root.TraceID()
}

// wantSpans compares the spans that have ended since the last call, in any order. Each is described by
// the names of its ancestors, its name, its duration and its error.
func (b tracedNode) wantSpans(want ...string) {
	b.t.Helper()
	synctest.Wait()
	spans := b.recorder.Ended()
	b.recorder.Reset()
	byID := make(map[trace.SpanID]sdktrace.ReadOnlySpan)
	for _, span := range spans {
		byID[span.SpanContext().SpanID()] = span
	}
	var got []string
	for _, span := range spans {
		line := strings.TrimSpace(fmt.Sprint(span.Name(), " ", span.EndTime().Sub(span.StartTime()), " ", span.Status().Description))
		for parent := byID[span.Parent().SpanID()]; parent != nil; parent = byID[parent.Parent().SpanID()] {
			line = parent.Name() + "/" + line
		}
		got = append(got, line)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		b.t.Errorf("spans:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func tracedRoutes() routes {
	return routes{
		"/put": put, "/value": value,
		"/sleep": func(actor.State, http.ResponseWriter, *http.Request) error {
			sleep(30 * time.Millisecond)
			return nil
		},
		"/hang": func(actor.State, http.ResponseWriter, *http.Request) error {
			sleep(time.Minute)
			return nil
		},
		"/panic": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			s.Log().InfoContext(r.Context(), "about to panic")
			panic("broken")
		},
		"/call": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			ctx, own := trace.SpanFromContext(r.Context()).TracerProvider().Tracer("class").Start(r.Context(), "own")
			defer own.End()
			stub := s.Object("Thing", "b")
			_, err := stub.Do(ctx, httptest.NewRequest(http.MethodGet, "/sleep", http.NoBody))
			return err
		},
		"/tick": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			_, err := s.Every(r.Context(), tickInterval, func(ctx context.Context, _ actor.Tick) error {
				return s.Storage().Put(ctx, "tick", nil)
			})
			return err
		},
		"/later": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			_, err := s.AfterFunc(r.Context(), time.Second, func(ctx context.Context) error { return s.Storage().Put(ctx, "later", nil) })
			return err
		},
		"/alarm": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().SetAlarm(r.Context(), time.Now().Add(time.Second))
		},
		"/socket": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			_, err := s.AcceptSocket(w, r, actor.SocketOptions{})
			return err
		},
	}
}

func tracedClass() actor.Class { return behavior{serve: tracedRoutes().serve}.class() }

func TestTraceShowsWhereARequestWaits(t *testing.T) {
	withTracing(t, tracedClass(), func(b tracedNode) {
		b.begin("/sleep", "")
		b.Committer.Hold()
		b.beginTraced("/put?key=k")
		advance(50 * time.Millisecond)
		b.Committer.Release()
		b.wantSpans("request Thing 50ms", "request Thing/mailbox wait 30ms", "request Thing/handler 0s", "request Thing/commit 20ms")

		// A read waits for the write of another request.
		b.Committer.Hold()
		b.begin("/put?key=k", "")
		b.beginTraced("/value?key=k")
		advance(7 * time.Millisecond)
		b.Committer.Release()
		b.wantSpans("request Thing 7ms", "request Thing/mailbox wait 0s", "request Thing/handler 0s", "request Thing/output gate wait 7ms")
	})
}

func TestTraceFollowsCalls(t *testing.T) {
	withTracing(t, tracedClass(), func(b tracedNode) {
		b.beginTraced("/call")
		advance(time.Second)
		const callee = "request Thing/handler/own/call Thing/request Thing"
		b.wantSpans("request Thing 30ms", "request Thing/mailbox wait 0s", "request Thing/handler 30ms", "request Thing/handler/own 30ms",
			"request Thing/handler/own/call Thing 30ms", callee+" 30ms", callee+"/mailbox wait 0s", callee+"/handler 30ms")
	})
}

func TestTraceIncludesTimersButNotLoops(t *testing.T) {
	withTracing(t, tracedClass(), func(b tracedNode) {
		b.beginTraced("/later")
		advance(2 * time.Second)
		b.wantSpans("request Thing 0s", "request Thing/mailbox wait 0s", "request Thing/handler 0s", "request Thing/commit 0s")
		b.beginTraced("/tick")
		advance(2 * time.Second)
		b.wantSpans("request Thing 0s", "request Thing/mailbox wait 0s", "request Thing/handler 0s")
	})
}

func TestSocketEventsAndAlarmsStartTraces(t *testing.T) {
	class := behavior{
		serve: tracedRoutes().serve,
		message: func(ctx context.Context, s actor.State, _ actor.Socket, _ string) error {
			sleep(3 * time.Millisecond)
			return s.Storage().Put(ctx, "k", nil)
		},
		alarm: func(_ context.Context, _ actor.State, _ actor.AlarmInfo) error {
			return errors.New("broken")
		},
	}.class()
	withTracing(t, class, func(b tracedNode) {
		socket := b.NewGateway().Dial(b.thing, "/socket")
		b.wantSpans()
		socket.Send("hello")
		advance(time.Second)
		const message, closed = "socket message Thing", "socket close Thing"
		b.wantSpans(message+" 3ms", message+"/mailbox wait 0s", message+"/handler 3ms", message+"/commit 0s")
		socket.Close(actor.CloseInfo{Code: 1000}, nil)
		b.wantSpans(closed+" 0s", closed+"/mailbox wait 0s", closed+"/handler 0s", closed+"/commit 0s")

		b.get("/alarm")
		advance(1100 * time.Millisecond)
		b.wantSpans("alarm Thing 0s", "alarm Thing/mailbox wait 0s", "alarm Thing/handler 0s _OTHER", "alarm Thing/commit 0s")
		if log := b.Log.String(); !strings.Contains(log, "trace_id=") {
			t.Errorf("the failure of the alarm is logged without a trace ID:\n%s", log)
		}
	})
}

func TestTraceRecordsFailures(t *testing.T) {
	class := tracedClass()
	class.HandlerTimeout = 100 * time.Millisecond
	withTracing(t, class, func(b tracedNode) {
		_, id := b.beginTraced("/panic")
		b.wantSpans("request Thing 0s aborted", "request Thing/mailbox wait 0s", "request Thing/handler 0s aborted")
		if log := b.Log.String(); strings.Count(log, "trace_id="+id) != 2 {
			t.Errorf("want the trace ID %s in the entries of the class and of the panic:\n%s", id, log)
		}

		b.Committer.Hold()
		b.beginTraced("/put?key=k")
		b.Committer.NextOwnership()
		b.Committer.Release()
		b.wantSpans("request Thing 0s rejected", "request Thing/mailbox wait 0s", "request Thing/handler 0s", "request Thing/commit 0s rejected")

		b.beginTraced("/hang")
		advance(time.Second)
		b.wantSpans("request Thing 100ms handler_timeout", "request Thing/mailbox wait 0s", "request Thing/handler 100ms handler_timeout")
		advance(time.Minute)
		b.wantSpans()
	})
}
