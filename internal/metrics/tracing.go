package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// RegisterTracing registers the metrics of tracing. tracer is nil if tracing is disabled.
func (m *Registry) RegisterTracing(tracer *tracing.Tracer, exported func() uint64) {
	m.factory.NewCounterFunc(prometheus.CounterOpts{
		Name: "trace_spans_total",
		Help: "Spans that the node has recorded.",
	}, func() float64 { return float64(tracer.Stats().Spans) })
	m.factory.NewCounterFunc(prometheus.CounterOpts{
		Name: "trace_spans_exported_total",
		Help: "Spans that the collector has accepted. It stays 0 if the program supplies its own tracer provider.",
	}, func() float64 { return float64(exported()) })
	m.factory.NewCounterFunc(prometheus.CounterOpts{
		Name: "trace_contexts_ignored_total",
		Help: "Sampled trace contexts of untrusted clients that were ignored because of the rate limit.",
	}, func() float64 { return float64(tracer.Stats().Ignored) })
}
