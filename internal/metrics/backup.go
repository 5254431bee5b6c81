package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/internal/backup"
)

// RegisterBackup adds the metrics of scheduled and continuous backups.
func (m *Registry) RegisterBackup(stats func() backup.Stats) {
	gauge := func(name, help string, value func() float64) {
		m.factory.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	gauge("backup_interval_seconds", "Time between scheduled full backups, or 0 if they are disabled.",
		func() float64 { return stats().Interval.Seconds() })
	gauge("backup_last_success_timestamp_seconds",
		"Unix time at which the newest scheduled backup finished. It is 0 except on the owner of shard 0.",
		func() float64 { return timestamp(stats().LastFull) })
	gauge("backup_rpo_seconds", "Recovery point objective of continuous backup, or 0 if it is disabled.",
		func() float64 { return stats().RPO.Seconds() })
	gauge("backup_restorable_until_timestamp_seconds",
		"Unix time before which a restore has every acknowledged write, as read from the location. It is 0 if there is none, "+
			"and except on the owner of shard 0.",
		func() float64 { return timestamp(stats().RestorableUntil) })
	gauge("backup_max_age_seconds", "Age at which the restorable time is too old, or 0 if backups are disabled.",
		func() float64 { return stats().MaxAge.Seconds() })
	gauge("backup_buffer_bytes", "Memory that holds log entries for continuous backup.",
		func() float64 { return float64(stats().BufferBytes) })
	m.factory.NewCounterFunc(prometheus.CounterOpts{
		Name: "backup_gaps_total", Help: "Gaps in the continuous backup of a shard that this node recorded.",
	}, func() float64 { return float64(stats().Gaps) })
	for operation, value := range map[string]func() float64{
		"full":  func() float64 { return float64(stats().FullFailures) },
		"log":   func() float64 { return float64(stats().LogFailures) },
		"prune": func() float64 { return float64(stats().PruneFailures) },
	} {
		m.factory.NewCounterFunc(prometheus.CounterOpts{
			Name: "backup_failures_total", Help: "Failed attempts to take a full backup, ship the log or delete expired backups.",
			ConstLabels: prometheus.Labels{"operation": operation},
		}, value)
	}
}

// timestamp returns a Unix time, or 0 for the zero time.
func timestamp(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}
