package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/transport/auth"
)

// RegisterAuth registers the metrics of client authentication. keysAge returns the time since the
// issuer's signing keys were last fetched.
func (m *Registry) RegisterAuth(keysAge func() time.Duration) {
	m.factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "auth_jwks_age_seconds",
		Help: "Time since the issuer's signing keys were fetched, or since the start if they never were. It is 0 without a JWKS URL.",
	}, func() float64 { return keysAge().Seconds() })
}

// TokensIssued returns a function that counts a token that the node has issued for one of auth.IssueReasons.
func (m *Registry) TokensIssued() func(reason string) {
	issued := m.counters("auth_tokens_issued_total", "Tokens that the node has issued to guests or for the program, by reason.",
		"reason", auth.IssueReasons())
	return func(reason string) { issued.of(reason).Inc() }
}
