package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// clientSpan is the parent that the requests of these tests name in their traceparent header.
const clientSpan = "00f067aa0ba902b7"

type receivedSpan struct{ name, parent, node string }

// receivedTrace holds the spans of a trace by ID.
type receivedTrace map[string]receivedSpan

// path returns the names from below clientSpan to a span, except for those in skip. It reports false
// if an ancestor is missing.
func (tr receivedTrace) path(id string, skip ...string) (path string, connected bool) {
	for id != clientSpan {
		span, ok := tr[id]
		if !ok {
			return path, false
		}
		if !slices.Contains(skip, span.name) {
			path = " > " + span.name + path
		}
		id = span.parent
	}
	return strings.TrimPrefix(path, " > "), true
}

// check fails unless the trace is connected and includes the given paths.
func (tr receivedTrace) check(want []string, skip ...string) error {
	var paths []string
	for id := range tr {
		path, connected := tr.path(id, skip...)
		if !connected {
			return fmt.Errorf("the trace lacks the parent of%s", path)
		}
		paths = append(paths, path)
	}
	slices.Sort(paths)
	for _, path := range want {
		if !slices.Contains(paths, path) {
			return fmt.Errorf("the trace lacks %s; it has:\n%s", path, strings.Join(paths, "\n"))
		}
	}
	return nil
}

func (tr receivedTrace) nodes() int {
	nodes := make(map[string]bool)
	for _, span := range tr {
		nodes[span.node] = true
	}
	return len(nodes)
}

// otlpReceiver accepts traces with OTLP over HTTP.
type otlpReceiver struct {
	mu     sync.Mutex // guards the following fields
	traces map[string]receivedTrace
	raw    []byte // all requests
}

func (o *otlpReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var data tracepb.TracesData
	body, err := io.ReadAll(r.Body)
	if err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, &data) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.raw = append(o.raw, body...)
	for _, resource := range data.GetResourceSpans() {
		for _, scope := range resource.GetScopeSpans() {
			for _, span := range scope.GetSpans() {
				got := receivedSpan{name: span.GetName(), parent: hex.EncodeToString(span.GetParentSpanId())}
				for _, a := range span.GetAttributes() {
					if a.GetKey() == "holdfast.node" {
						got.node = a.GetValue().GetStringValue()
					}
				}
				id := hex.EncodeToString(span.GetTraceId())
				if o.traces[id] == nil {
					o.traces[id] = make(receivedTrace)
				}
				o.traces[id][hex.EncodeToString(span.GetSpanId())] = got
			}
		}
	}
}

func (o *otlpReceiver) trace(id string) receivedTrace {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.traces[id])
}

// tracedRequest sends a request as part of the trace with the given number.
func tracedRequest(t *testing.T, client *http.Client, address string, number int) (traceID string, status int, body string) {
	t.Helper()
	traceID = fmt.Sprintf("%032x", number)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Traceparent", "00-"+traceID+"-"+clientSpan+"-01")
	request.Header.Set("Holdfast-Trace", "forged")
	request.Header.Set("Cookie", "session=secret")
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return traceID, response.StatusCode, string(text)
}

func wantTraceIDInError(t *testing.T, body, want string) {
	t.Helper()
	var response struct {
		Error struct {
			TraceID string `json:"trace_id"`
		}
	}
	if err := json.Unmarshal([]byte(body), &response); err != nil || response.Error.TraceID != want {
		t.Errorf("the error response is %s, want the trace ID %s in it", body, want)
	}
}

// A request passes through a Worker and two JavaScript objects to another server.
func TestTraceReachesOTLPReceiver(t *testing.T) {
	c := prepareProcesses(t, 3, "--shards", "4", "--js-fetch-allow", "127.0.0.0/8")
	receiver := &otlpReceiver{traces: make(map[string]receivedTrace)}
	collector := httptest.NewServer(receiver)
	defer collector.Close()
	supplier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.Header.Get("Traceparent"))
	}))
	defer supplier.Close()
	c.env = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL, "OTEL_TRACES_SAMPLER=parentbased_always_off", "OTEL_BSP_SCHEDULE_DELAY=50"}
	c.startAll(t)
	await(t, "deploy", func() error {
		deploy := exec.Command(c.nodes[0].Cmd.Path, "deploy", "testdata/tracing", "--admin", strings.TrimPrefix(c.nodes[0].adminURL, "http://"))
		if out, err := deploy.CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	})

	const (
		cart  = "POST > worker shop > call shop/Cart > request shop/Cart"
		stock = cart + " > handler > call shop/Stock > request shop/Stock"
	)
	want := []string{cart + " > mailbox wait", cart + " > commit", stock + " > mailbox wait", stock + " > commit", stock + " > handler > fetch"}
	client, requests, crossed := newClient(t, nil), 0, false
	for _, p := range c.nodes {
		var id, sent string
		await(t, "checkout", func() error {
			var status int
			requests++
			if id, status, sent = tracedRequest(t, client, p.url+"/secret?supplier="+url.QueryEscape(supplier.URL+"/secret?secret"), requests); status != 200 {
				return fmt.Errorf("status %d: %s", status, sent)
			}
			return nil
		})
		await(t, "a connected trace", func() error { return receiver.trace(id).check(want, "forward") })
		trace := receiver.trace(id)
		crossed = crossed || trace.nodes() > 1
		if parts := strings.Split(sent, "-"); len(parts) != 4 || parts[1] != id || trace[parts[2]].name != "fetch" {
			t.Errorf("the supplier received the traceparent %q, want the fetch span of trace %s", sent, id)
		}
		await(t, "the trace ID in the console's output", func() error {
			if !regexp.MustCompile("msg=reserved .*trace_id=" + id).MatchString(c.logs(-1)) {
				return fmt.Errorf("the logs are:\n%s", c.logs(-1))
			}
			return nil
		})
	}
	if !crossed {
		t.Error("no trace has spans of two nodes")
	}

	id, _, body := tracedRequest(t, client, c.nodes[0].url+"/throw", requests+1)
	wantTraceIDInError(t, body, id)
	c.nodes[0].stderr.await(t, "trace_id="+id)
	await(t, "the trace of the exception", func() error { return receiver.trace(id).check([]string{"POST > worker shop"}) })
	if metrics := get(t, client, c.nodes[0].adminURL+"/metrics"); !regexp.MustCompile(`\nholdfast_trace_spans_exported_total [1-9]`).MatchString(metrics) {
		t.Error("holdfast_trace_spans_exported_total does not count the spans")
	}
	receiver.mu.Lock()
	defer receiver.mu.Unlock()
	if strings.Contains(string(receiver.raw), "secret") {
		t.Errorf("a span holds a name, path, query, header or error message: %q", receiver.raw)
	}
}

// relayClass writes, and then calls the object that the query names, if any.
func relayClass() actor.Class {
	return actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			err := s.Storage().Put(r.Context(), "k", nil)
			if next := r.URL.Query().Get("next"); err == nil && next != "" {
				err = callObject(r.Context(), s, next, "/")
			}
			if err != nil || r.Header["Holdfast-Trace"] != nil {
				http.Error(w, fmt.Sprint(err, r.Header), http.StatusInternalServerError)
			}
		}), nil
	}}
}

// A program supplies its own provider, and its Go objects are on three different nodes.
func TestTraceAcrossNodes(t *testing.T) {
	t.Parallel()
	clustersim.Bubble(t, func(t *testing.T) {
		recorder := tracetest.NewSpanRecorder()
		sampler := sdktrace.ParentBased(sdktrace.NeverSample())
		provider := sdktrace.NewTracerProvider(sdktrace.WithSampler(sampler), sdktrace.WithSpanProcessor(recorder))
		c := clustersim.New(t, 0, func(_ string, config *holdfast.Config) {
			config.Classes, config.Log, config.TracerProvider = map[string]actor.Class{"Caller": relayClass()}, slog.New(slog.DiscardHandler), provider
		})
		defer c.Close()
		if err := c.Form("a", "b", "c"); err != nil {
			t.Fatal(err)
		}
		objectOn := make(map[string]string)
		for i := 0; len(objectOn) < 3; i++ {
			objectOn[c.Owner("Caller", fmt.Sprint(i)).Name()] = fmt.Sprint(i)
		}
		address := c.Node("a").URL() + "/objects/Caller/" + objectOn["b"] + "/?next=" + objectOn["c"]
		traceOf := func(id string) receivedTrace {
			time.Sleep(time.Second)
			trace := make(receivedTrace)
			for _, span := range recorder.Ended() {
				if span.SpanContext().TraceID().String() == id {
					node := span.Attributes()[0].Value.AsString()
					trace[span.SpanContext().SpanID().String()] = receivedSpan{span.Name(), span.Parent().SpanID().String(), node}
				}
			}
			return trace
		}

		id, status, body := tracedRequest(t, c.Client(), address, 1)
		const (
			first  = "POST Caller > forward > request Caller"
			second = first + " > handler > call Caller > forward > request Caller"
		)
		trace := traceOf(id)
		err := trace.check([]string{first + " > mailbox wait", first + " > commit", second + " > handler", second + " > commit"})
		if status != http.StatusOK || err != nil || trace.nodes() != 3 {
			t.Errorf("status %d (%s), spans of %d nodes, want 200 and 3: %v", status, body, trace.nodes(), err)
		}

		// The program calls an object within a span of its own.
		header := propagation.MapCarrier{"traceparent": fmt.Sprintf("00-%032x-%s-01", 99, clientSpan)}
		ctx := propagation.TraceContext{}.Extract(t.Context(), header)
		response, err := c.Node("a").Running().Object("Caller", objectOn["b"]).Do(ctx, httptest.NewRequest(http.MethodPost, "/", http.NoBody))
		if err == nil {
			response.Body.Close()
			err = traceOf(fmt.Sprintf("%032x", 99)).check([]string{"call Caller > forward > request Caller > commit"})
		}
		if err != nil {
			t.Errorf("Object.Do: %v", err)
		}

		// The client is not trusted, so most of a burst is not sampled.
		continued := 0
		for i := range 3 * tracing.UntrustedRate {
			id, _, body = tracedRequest(t, c.Client(), c.Node("a").URL()+"/objects/Caller/%ff/", 2+i)
			if strings.Contains(body, "trace_id") {
				wantTraceIDInError(t, body, id)
				continued++
			}
		}
		if continued != tracing.UntrustedRate {
			t.Errorf("the node continued %d traces of an untrusted client, want %d", continued, tracing.UntrustedRate)
		}

		c.Node("b").Kill()
		c.Node("c").Kill()
		time.Sleep(time.Minute)
		id, _, body = tracedRequest(t, c.Client(), address, 101)
		wantTraceIDInError(t, body, id)
		if err := traceOf(id).check([]string{"POST Caller > owner wait"}); err != nil {
			t.Errorf("without a quorum: %v", err)
		}
	})
}

// The commands of "Why was this request slow?" work as the guide shows.
func TestSlowRequestGuide(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes")
	}
	blocks := doctest.Blocks(t, "../../docs/operations/tracing.md", "console")
	at := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, "OTEL_TRACES_EXPORTER") })
	if at < 0 {
		t.Fatal("the guide has no commands for tracing")
	}
	steps := strings.Split(strings.TrimPrefix(blocks[at], "$ "), "\n$ ")
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	variables, _, ok := strings.Cut(steps[0], " holdfast 2> node.log &")
	if !ok || len(steps) != 3 {
		t.Fatalf("want commands that start a node, send a request and search the log:\n%s", blocks[at])
	}
	dir := t.TempDir()
	node := exec.Command(path, standaloneFlags(dir)...)
	node.Env = append(os.Environ(), strings.Fields(variables)...)
	p, err := runProcess(t, node)
	if err != nil {
		t.Fatal(err)
	}
	doctest.Check(t, newClient(t, nil), strings.NewReplacer("http://127.0.0.1:8080", p.url), steps[1])
	if code := p.stop(t, syscall.SIGTERM); code != 0 { // a node exports its last spans when it stops
		t.Errorf("exit code %d:\n%s", code, p.stderr)
	}
	if err := os.WriteFile(filepath.Join(dir, "node.log"), []byte(p.stderr.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	line, shown, _ := strings.Cut(steps[2], "\n")
	search := exec.Command("sh", "-c", line)
	search.Dir = dir
	out, err := search.CombinedOutput()
	durations := regexp.MustCompile(`took=\S+`)
	for want := range strings.Lines(durations.ReplaceAllString(shown, "took")) {
		if err != nil || !strings.Contains(durations.ReplaceAllString(string(out), "took"), want) {
			t.Errorf("%s does not print %q (%v):\n%s", line, want, err, out)
		}
	}
}
