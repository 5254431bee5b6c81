package transport

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-dev/holdfast/actor/tracing"
)

func TestOnlyBackendsChooseWhatIsSampled(t *testing.T) {
	const requests, key = 5 * tracing.UntrustedRate, "KEY"
	for _, tc := range []struct {
		name, path, address, token string
		want                       int
	}{
		{"anonymous", "/objects/Counter/a/", "10.0.0.1", "", tracing.UntrustedRate},
		{"user", "/worker", "10.0.0.1", "user-alice", tracing.UntrustedRate},
		{"invalid token", "/objects/Counter/a/", "10.0.0.1", "wrong", tracing.UntrustedRate},
		{"loopback", "/objects/Counter/a/", "127.0.0.1", "", tracing.UntrustedRate},
		{"API key", "/objects/Counter/a/", "10.0.0.1", key, requests},
		{"trusted address", "/worker", "10.9.0.1", "user-alice", requests},
	} {
		synctest.Test(t, func(t *testing.T) {
			recorder := tracetest.NewSpanRecorder()
			sampler := sdktrace.ParentBased(sdktrace.NeverSample())
			provider := sdktrace.NewTracerProvider(sdktrace.WithSampler(sampler), sdktrace.WithSpanProcessor(recorder))
			x := newLimitedServer(t, ServerConfig{Tracer: tracing.New(provider, "a"), TrustedBackends: []string{"10.9.0.0/16"}}, true)
			for range requests {
				r := httptest.NewRequest(http.MethodGet, tc.path, http.NoBody)
				r.RemoteAddr = tc.address + ":1"
				r.Header.Set("Traceparent", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
				if tc.token != "" {
					r.Header.Set("Authorization", "Bearer "+strings.Replace(tc.token, key, x.apiKey, 1))
				}
				x.server.ServeHTTP(httptest.NewRecorder(), r)
			}
			if got := len(recorder.Ended()); got != tc.want {
				t.Errorf("%s: %d of %d requests were sampled, want %d", tc.name, got, requests, tc.want)
			}
		})
	}
}
