package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// RegisterAuth registers the metrics of client authentication. keysAge returns the time since the
// issuer's signing keys were last fetched.
func (m *Registry) RegisterAuth(keysAge func() time.Duration) {
	m.factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "auth_jwks_age_seconds",
		Help: "Time since the issuer's signing keys were fetched, or since the start if they never were. It is 0 without a JWKS URL.",
	}, func() float64 { return keysAge().Seconds() })
}
