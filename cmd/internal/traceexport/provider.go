package traceexport

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// flushTimeout is the longest time by which a collector can delay a shutdown.
const flushTimeout = time.Second

// Configure sets config.TracerProvider if it is nil and the environment enables tracing. The caller
// must call stop after the node has stopped.
//
// Invalid variables are logged and leave tracing disabled. They are often set for a whole namespace
// or machine, and must not keep a node from starting.
func Configure(config *holdfast.Config, lookupEnv func(string) (string, bool), log *slog.Logger) (stop func()) {
	if config.TracerProvider != nil {
		return func() {}
	}
	p, err := newProvider(config, lookupEnv, log)
	if err != nil {
		log.Error("tracing is disabled", "error", err)
	}
	if p == nil {
		return func() {}
	}
	config.TracerProvider = p
	return p.stop
}

// provider is the SDK's provider with its sampler and the state of its exporter.
type provider struct {
	*sdktrace.TracerProvider
	sampler

	client   *client // nil if spans are only logged
	exported atomic.Uint64
}

// newProvider returns nil if tracing is disabled.
func newProvider(config *holdfast.Config, env environment, log *slog.Logger) (*provider, error) {
	exporter, err := env.exporter()
	if err != nil || exporter == exporterNone {
		return nil, err
	}
	sampler, err := env.sampler()
	if err != nil {
		return nil, err
	}
	service, err := resource.New(context.Background(),
		resource.WithAttributes(attribute.String("service.name", "holdfast"), attribute.String("service.version", config.Build.Version)),
		resource.WithHost(), resource.WithTelemetrySDK(), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("describe the service; check OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	p := &provider{sampler: sampler}
	var spans sdktrace.SpanExporter = logExporter{log, &p.exported}
	destination := exporter
	if exporter == exporterOTLP {
		settings, err := env.otlp()
		if err != nil {
			return nil, err
		}
		p.client = newClient(settings, &p.exported, log)
		if spans, err = otlptrace.New(context.Background(), p.client); err != nil {
			return nil, err
		}
		destination = settings.endpoint.Host
	}
	p.TracerProvider = sdktrace.NewTracerProvider(
		sdktrace.WithSampler(sampler.sdk), sdktrace.WithResource(service), sdktrace.WithBatcher(spans),
	)
	log.Info("tracing is enabled", "destination", destination, "sampler", env.get(varSampler), "sampler_arg", env.get(varSamplerArg))
	return p, nil
}

// ExportedSpans returns the number of spans that were delivered. The node reports it as a metric.
func (p *provider) ExportedSpans() uint64 { return p.exported.Load() }

// stop exports the remaining spans, for at most flushTimeout, and waits for the SDK's goroutine.
func (p *provider) stop() {
	if p.client != nil {
		defer p.client.abortAfter(flushTimeout).Stop()
	}
	_ = p.Shutdown(context.Background()) // neither exporter returns errors
}

// logExporter implements OTEL_TRACES_EXPORTER=console by writing each span to the node's log.
type logExporter struct {
	log      *slog.Logger
	exported *atomic.Uint64
}

// ExportSpans implements sdktrace.SpanExporter.
func (e logExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	for _, span := range spans {
		line := []any{
			tracing.LogKey, span.SpanContext().TraceID().String(), "name", span.Name(),
			"took", span.EndTime().Sub(span.StartTime()).Round(time.Microsecond).String(), "start", span.StartTime(),
			"span_id", span.SpanContext().SpanID().String(),
		}
		if span.Parent().IsValid() {
			line = append(line, "parent_id", span.Parent().SpanID().String())
		}
		for _, a := range span.Attributes() {
			line = append(line, string(a.Key), a.Value.AsInterface())
		}
		e.log.InfoContext(ctx, "span", line...)
	}
	e.exported.Add(uint64(len(spans)))
	return nil
}

// Shutdown implements sdktrace.SpanExporter.
func (logExporter) Shutdown(context.Context) error { return nil }
