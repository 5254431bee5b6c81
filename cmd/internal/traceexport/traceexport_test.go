package traceexport

import (
	"bytes"
	"compress/gzip"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// configure calls Configure with variables of the form NAME=value, where NAME lacks the prefix OTEL_.
// The provider is nil if tracing is disabled. The log may be read after stop.
func configure(variables ...string) (_ *provider, stop func(), log *bytes.Buffer) {
	log = new(bytes.Buffer)
	var config holdfast.Config
	stop = Configure(&config, func(name string) (string, bool) {
		for _, v := range variables {
			if value, ok := strings.CutPrefix("OTEL_"+v, name+"="); ok {
				return value, true
			}
		}
		return "", false
	}, slog.New(slog.NewTextHandler(log, nil)))
	p, _ := config.TracerProvider.(*provider)
	return p, stop, log
}

func record(t *testing.T, p *provider, spans int) {
	t.Helper()
	for range spans {
		_, span := p.Tracer("test").Start(t.Context(), "work")
		span.End()
	}
}

func TestEnvironment(t *testing.T) {
	const endpoint = "EXPORTER_OTLP_ENDPOINT=http://collector:4318 "
	for variables, want := range map[string]string{
		"":                                "disabled",
		"SERVICE_NAME=x":                  "disabled",
		endpoint + "SDK_DISABLED=TRUE":    "disabled",
		endpoint + "TRACES_EXPORTER=none": "disabled",
		"TRACES_EXPORTER=console":         "console",
		"TRACES_EXPORTER=otlp":            "http://localhost:4318/v1/traces",
		endpoint:                          "http://collector:4318/v1/traces",
		"EXPORTER_OTLP_ENDPOINT=https://collector/base/":                "https://collector/base/v1/traces",
		endpoint + "EXPORTER_OTLP_TRACES_ENDPOINT=http://other:1/exact": "http://other:1/exact",

		"TRACES_EXPORTER=zipkin":                                       "OTEL_TRACES_EXPORTER is",
		"EXPORTER_OTLP_ENDPOINT=secret:4318":                           "OTEL_EXPORTER_OTLP_ENDPOINT is invalid",
		endpoint + "EXPORTER_OTLP_PROTOCOL=grpc":                       "only http/protobuf",
		endpoint + "EXPORTER_OTLP_TRACES_HEADERS=secret":               "OTEL_EXPORTER_OTLP_TRACES_HEADERS is invalid",
		endpoint + "EXPORTER_OTLP_HEADERS=key=secret%0a":               "OTEL_EXPORTER_OTLP_HEADERS is invalid",
		endpoint + "EXPORTER_OTLP_TIMEOUT=10s":                         "OTEL_EXPORTER_OTLP_TIMEOUT is",
		endpoint + "EXPORTER_OTLP_COMPRESSION=zstd":                    "OTEL_EXPORTER_OTLP_COMPRESSION is",
		endpoint + "EXPORTER_OTLP_CERTIFICATE=missing.pem":             "OTEL_EXPORTER_OTLP_CERTIFICATE: open",
		endpoint + "EXPORTER_OTLP_CLIENT_KEY=missing.pem":              "OTEL_EXPORTER_OTLP_CLIENT_KEY: open",
		endpoint + "TRACES_SAMPLER=jaeger_remote":                      "OTEL_TRACES_SAMPLER is",
		endpoint + "TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=1%": "OTEL_TRACES_SAMPLER_ARG is",
	} {
		p, stop, log := configure(strings.Fields(variables)...)
		stop()
		var got string
		switch {
		case p == nil && log.Len() == 0:
			got = "disabled"
		case p == nil:
			got = log.String()
		case p.client == nil:
			got = "console"
		default:
			got = p.client.settings.endpoint.String()
		}
		if got != want && !(strings.Contains(got, "tracing is disabled") && want != "disabled" && strings.Contains(got, want)) ||
			strings.Contains(log.String(), "secret") {
			t.Errorf("%s: got %q, want %q and no secret", variables, got, want)
		}
	}
}

func TestSampler(t *testing.T) {
	for sampler, want := range map[string]uint64{"always_on": 100, "parentbased_always_off": 0, "parentbased_traceidratio": 0} {
		p, stop, _ := configure("TRACES_EXPORTER=console", "TRACES_SAMPLER="+sampler, "TRACES_SAMPLER_ARG=1e-15")
		record(t, p, 100)
		if stop(); p.ExportedSpans() != want {
			t.Errorf("%s: %d spans, want %d", sampler, p.ExportedSpans(), want)
		}
	}
}

// If SampleRoot and the SDK disagree, or the SDK replaces the ID, too few traces are recorded.
func TestRootSamplingAgreesWithSDK(t *testing.T) {
	const requests, want, tolerance = 4000, 1000, 220 // eight standard deviations
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	for _, sampler := range []string{"traceidratio", "parentbased_traceidratio"} {
		p, stop, log := configure("TRACES_EXPORTER=console", "TRACES_SAMPLER="+sampler, "TRACES_SAMPLER_ARG=0.25")
		tracer, traces := tracing.New(p, "a"), make(map[string]bool)
		for range requests {
			if root := tracer.Request(r, time.Now(), false); root != nil {
				if !root.Sampled() || !root.Commit(1).Sampled() {
					t.Fatalf("%s: trace %s is only partly sampled", sampler, root.TraceID())
				}
				traces[root.TraceID()] = true
				root.End(nil)
			}
		}
		stop()
		if got := len(traces); got < want-tolerance || got > want+tolerance {
			t.Errorf("%s: %d of %d requests were sampled, want about %d", sampler, got, requests, want)
		}
		if text := log.String(); !strings.Contains(text, "span_id") || strings.Contains(text, "parent_id") {
			t.Errorf("%s: want root spans without a parent, got %.500s", sampler, text)
		}
	}
}

func TestUnsampledWorkAllocatesNothing(t *testing.T) {
	p, stop, _ := configure("TRACES_EXPORTER=console", "TRACES_SAMPLER=parentbased_traceidratio", "TRACES_SAMPLER_ARG=1e-15")
	defer stop()
	tracer, r := tracing.New(p, "a"), httptest.NewRequest(http.MethodGet, "/", nil)
	allocations := testing.AllocsPerRun(100, func() {
		tracer.Request(r, tracer.Now(), false).EndRequest(r.Method, "Thing", http.StatusOK, "")
		tracer.Event(tracing.SocketMessage, "Thing", actor.ID{}, tracer.Now()).End(nil)
	})
	if allocations != 0 {
		t.Errorf("%v allocations, want 0", allocations)
	}
}

func TestExportOverTLS(t *testing.T) {
	var received tracepb.TracesData
	var request *http.Request
	collector := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		request = r
		unzipped, err := gzip.NewReader(r.Body)
		if err == nil {
			body, _ := io.ReadAll(unzipped)
			err = proto.Unmarshal(body, &received)
		}
		if err != nil {
			t.Error(err)
		}
	}))
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OTEL_SERVICE_NAME", "chat")
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "3600000")
	p, stop, log := configure("EXPORTER_OTLP_ENDPOINT="+collector.URL, "EXPORTER_OTLP_CERTIFICATE="+ca, "EXPORTER_OTLP_COMPRESSION=gzip",
		"EXPORTER_OTLP_HEADERS=authorization=Bearer%20a=b, x-team=1", "EXPORTER_OTLP_TIMEOUT=60000")
	record(t, p, 3)
	p.ForceFlush(t.Context())
	stop()
	collector.Close()
	if p.ExportedSpans() != 3 {
		t.Fatalf("%d spans were exported, want 3:\n%s", p.ExportedSpans(), log)
	}
	if h := request.Header; request.URL.Path != "/v1/traces" || h.Get("Authorization") != "Bearer a=b" || h.Get("X-Team") != "1" ||
		h.Get("Content-Type") != "application/x-protobuf" || h.Get("Content-Encoding") != "gzip" {
		t.Errorf("the collector received %s with headers %v", request.URL, h)
	}
	spans := received.GetResourceSpans()[0]
	if len(spans.GetScopeSpans()[0].GetSpans()) != 3 || !strings.Contains(spans.GetResource().String(), `"chat"`) {
		t.Errorf("the collector received %v, want 3 spans of the service chat", spans)
	}
}

type collectorFunc func(*http.Request) (*http.Response, error)

func (f collectorFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func respond(status int, header http.Header) (*http.Response, error) {
	return &http.Response{StatusCode: status, Header: header, Body: http.NoBody}, nil
}

func TestRetries(t *testing.T) {
	for status, want := range map[int]uint64{http.StatusServiceUnavailable: 1, http.StatusBadRequest: 0, http.StatusTemporaryRedirect: 0} {
		synctest.Test(t, func(t *testing.T) {
			p, stop, _ := configure("TRACES_EXPORTER=otlp")
			defer stop()
			var first time.Time
			p.client.http.Transport = collectorFunc(func(*http.Request) (*http.Response, error) {
				if first.IsZero() {
					first = time.Now()
					return respond(status, http.Header{"Retry-After": {"3"}, "Location": {"http://elsewhere/"}})
				}
				if waited := time.Since(first); waited != 3*time.Second {
					t.Errorf("status %d: the retry came after %v, want 3s", status, waited)
				}
				return respond(http.StatusOK, nil)
			})
			record(t, p, 1)
			if time.Sleep(time.Minute); p.ExportedSpans() != want {
				t.Errorf("status %d: %d spans were exported, want %d", status, p.ExportedSpans(), want)
			}
		})
	}
}

func TestDeadCollectorDelaysNothing(t *testing.T) {
	for name, tc := range map[string]struct {
		collector collectorFunc
		stop      time.Duration
	}{
		"refuses": {func(*http.Request) (*http.Response, error) { return nil, io.ErrUnexpectedEOF }, 0},
		"hangs": {func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}, flushTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, stop, log := configure("EXPORTER_OTLP_TRACES_ENDPOINT=http://user:secret@collector/secret?secret")
			p.client.http.Transport = tc.collector
			began := time.Now()
			for range 30 { // several times the capacity of the queue
				record(t, p, 300)
				time.Sleep(time.Second)
			}
			if took := time.Since(began); took != 30*time.Second {
				t.Errorf("%s: recording spans blocked for %v", name, took-30*time.Second)
			}
			began = time.Now()
			if stop(); time.Since(began) != tc.stop {
				t.Errorf("%s: stop took %v, want %v", name, time.Since(began), tc.stop)
			}
			if strings.Count(log.String(), "cannot export") != 1 || strings.Contains(log.String(), "secret") {
				t.Errorf("%s: want one entry about the failure, without secrets:\n%s", name, log)
			}
		})
	}
}
