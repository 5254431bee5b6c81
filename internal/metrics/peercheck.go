package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// RegisterChecks adds the metrics of the problems that a node finds in its clock, its settings and the
// embedding program. differences is peercheck.Checker.Differences.
func (m *Registry) RegisterChecks(clockTrusted func() bool, differences func() map[string]time.Duration, problems func() []string) {
	m.factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clock_trusted", Help: "1 unless the node's clock disagrees with those of its peers or has just jumped.",
	}, func() float64 { return boolValue(clockTrusted()) })
	m.factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "application_problems", Help: "Problems that the program reports on this node, such as JavaScript projects that cannot be loaded.",
	}, func() float64 { return float64(len(problems())) })
	desc := prometheus.NewDesc("setting_differs_seconds",
		"For a setting that differs from that of most nodes, the time since any node changed it. Otherwise 0.", []string{"setting"}, nil)
	m.registerer.MustRegister(settingsCollector{desc, differences})
}

type settingsCollector struct {
	desc        *prometheus.Desc
	differences func() map[string]time.Duration
}

// Describe implements prometheus.Collector.
func (c settingsCollector) Describe(out chan<- *prometheus.Desc) { out <- c.desc }

// Collect implements prometheus.Collector.
func (c settingsCollector) Collect(out chan<- prometheus.Metric) {
	for setting, duration := range c.differences() {
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, duration.Seconds(), setting)
	}
}
