package metrics

import (
	"errors"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Config describes the node that a Registry reports on.
type Config struct {
	Version, Revision, GoVersion string

	Classes     []string              // values of the class label
	External    prometheus.Registerer // optional second registry
	Health      *health.Monitor
	MemoryLimit uint64            // the process memory limit in bytes; 0 if there is none
	Certificate *link.Credentials // nil if peer traffic is not encrypted
}

// Registry creates and holds the metrics of one node.
type Registry struct {
	tee             *teeRegisterer
	registerer      prometheus.Registerer // wraps tee and adds the "holdfast_" prefix
	factory         promauto.Factory
	classes         classLabels
	unauthenticated seriesByLabel[prometheus.Counter]
	rateLimited     seriesByLabel[prometheus.Counter]
}

// New returns a registry with the process metrics and the health gauges, which are available while
// the node is still waiting for its peers.
func New(cfg Config) *Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(
			collectors.MetricsGC, collectors.MetricsMemory, collectors.MetricsScheduler)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	tee := &teeRegisterer{own: registry, external: cfg.External}
	prefixed := prometheus.WrapRegistererWithPrefix("holdfast_", tee)
	m := &Registry{tee: tee, registerer: prefixed, factory: promauto.With(prefixed)}
	m.classes.names = append(slices.Clone(cfg.Classes), otherClass)
	m.factory.NewGaugeVec(prometheus.GaugeOpts{
		Name: "build_info", Help: "Always 1. The labels identify the binary.",
	}, []string{"version", "revision", "goversion"}).WithLabelValues(cfg.Version, cfg.Revision, cfg.GoVersion).Set(1)
	m.unauthenticated = m.counters("unauthenticated_total",
		"Connections and requests rejected because the sender did not authenticate as a peer or operator, by listener.", "listener",
		[]string{"admin", "gossip", "peer"})
	m.rateLimited = m.counters("rate_limited_total",
		"Requests rejected and WebSocket messages delayed because a client exceeded a limit, by limit.", "limit", transport.RateLimitNames())
	m.addHealth(cfg)
	return m
}

// Gatherer returns the node's own registry, for the admin listener to serve.
func (m *Registry) Gatherer() prometheus.Gatherer { return m.tee.own }

// CountUnauthenticated records a rejected sender on the admin, gossip or peer listener.
func (m *Registry) CountUnauthenticated(listener string) { m.unauthenticated.of(listener).Inc() }

// CountRateLimited records that a client has exceeded one of transport.RateLimitNames.
func (m *Registry) CountRateLimited(limit string) { m.rateLimited.of(limit).Inc() }

// AuditFailures returns a function that counts a failed write to the audit log.
func (m *Registry) AuditFailures() func() {
	return m.counter("audit_log_failures_total", "Records that could not be written to the audit log.").Inc
}

// Close removes the metrics from Config.External.
func (m *Registry) Close() { m.tee.unregisterExternal() }

func (m *Registry) gauge(name, help string) prometheus.Gauge {
	return m.factory.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
}

func (m *Registry) counter(name, help string) prometheus.Counter {
	return m.factory.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

func (m *Registry) histogram(name, help string, buckets []float64) prometheus.Histogram {
	return m.factory.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets})
}

// seriesByLabel maps label values to series without allocating. An unknown value maps to the last
// series.
type seriesByLabel[T any] struct {
	series map[string]T
	last   T
}

func (b seriesByLabel[T]) of(value string) T {
	if series, ok := b.series[value]; ok {
		return series
	}
	return b.last
}

func newSeriesByLabel[T any](values []string, series func(value string) T) seriesByLabel[T] {
	b := seriesByLabel[T]{series: map[string]T{}}
	for _, value := range values {
		b.last = series(value)
		b.series[value] = b.last
	}
	return b
}

func (m *Registry) counters(name, help, label string, values []string) seriesByLabel[prometheus.Counter] {
	vec := m.factory.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	return newSeriesByLabel(values, func(value string) prometheus.Counter { return vec.WithLabelValues(value) })
}

// counters2 creates a counter for each combination of the values of two labels.
func (m *Registry) counters2(name, help, label string, values []string, label2 string,
	values2 []string,
) seriesByLabel[seriesByLabel[prometheus.Counter]] {
	vec := m.factory.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label, label2})
	return newSeriesByLabel(values, func(value string) seriesByLabel[prometheus.Counter] {
		return newSeriesByLabel(values2, func(value2 string) prometheus.Counter { return vec.WithLabelValues(value, value2) })
	})
}

func (m *Registry) histograms(name, help string, buckets []float64, label string, values []string) seriesByLabel[prometheus.Observer] {
	vec := m.factory.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, []string{label})
	return newSeriesByLabel(values, func(value string) prometheus.Observer { return vec.WithLabelValues(value) })
}

func labelValues[T interface{ String() string }](values []T) []string {
	all := make([]string, 0, len(values))
	for _, value := range values {
		all = append(all, value.String())
	}
	return all
}

func booleans() []string { return []string{"false", "true"} }
func outcomes() []string { return []string{"ok", "error"} }

func okOrError(err error) string {
	if err != nil {
		return "error"
	}
	return "ok"
}

// latencyBuckets range from 50 µs to 6.5 s.
func latencyBuckets() []float64 {
	const first, count = 50e-6, 18
	return prometheus.ExponentialBuckets(first, 2, count)
}

// delayBuckets range from 10 ms to 44 min.
func delayBuckets() []float64 {
	const first, factor, count = 10e-3, 4, 10
	return prometheus.ExponentialBuckets(first, factor, count)
}

// sizeBuckets range from 64 B to 16 MiB.
func sizeBuckets() []float64 {
	const first, factor, count = 64, 4, 10
	return prometheus.ExponentialBuckets(first, factor, count)
}

// teeRegisterer registers collectors with the node's registry. If the embedding program supplies
// its own registry, the collectors are registered there too.
type teeRegisterer struct {
	own        *prometheus.Registry
	external   prometheus.Registerer  // may be nil
	registered []prometheus.Collector // collectors registered with external
}

// unregisterExternal removes the node's metrics from the external registry, so that another node
// can use it.
func (r *teeRegisterer) unregisterExternal() {
	for _, c := range r.registered {
		r.external.Unregister(c)
	}
	r.registered = nil
}

// Register implements prometheus.Registerer.
func (r *teeRegisterer) Register(c prometheus.Collector) error {
	err := r.own.Register(c)
	if r.external != nil {
		if failure := r.external.Register(c); failure != nil {
			return errors.Join(err, failure)
		}
		r.registered = append(r.registered, c)
	}
	return err
}

// MustRegister implements prometheus.Registerer.
func (r *teeRegisterer) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// Unregister implements prometheus.Registerer.
func (r *teeRegisterer) Unregister(c prometheus.Collector) bool {
	if r.external != nil {
		r.external.Unregister(c)
	}
	return r.own.Unregister(c)
}
