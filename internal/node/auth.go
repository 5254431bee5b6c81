package node

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/internal/adminapi"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/auth"
)

// openAuth reads the files that authentication needs. It runs before the node joins its cluster, so
// that a mistake in them is reported at once.
func (n *nodeBuilder) openAuth() (err error) {
	if !n.cfg.Auth.Enabled() {
		return nil
	}
	n.auth, err = auth.New(*n.cfg.Auth, auth.Options{
		Log: n.log, Throttle: transport.NewAuthThrottle(n.cfg.Limits.Rates, n.metrics.CountRateLimited),
	})
	if invalid, ok := errors.AsType[*auth.FieldError](err); ok {
		return &ConfigError{Field: "Auth." + invalid.Field, Err: invalid.Err}
	}
	n.api.Auth = n.auth
	return err
}

// startAuth must run before the public listener serves.
func (n *nodeBuilder) startAuth(ctx context.Context) {
	if n.auth == nil {
		return
	}
	n.auth.Start(ctx, func() ([]byte, <-chan struct{}) {
		entries, changed := n.cluster.Metadata()
		return entries[adminapi.RevocationsEntry].Body, changed
	}, n.gateway.CheckGrants)
}
