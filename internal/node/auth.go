package node

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/adminapi"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/auth"
)

// openAuth reads the files that authentication needs. It runs before the node joins its cluster, so
// that a mistake in them is reported at once.
func (n *nodeBuilder) openAuth() (err error) {
	issued := n.metrics.TokensIssued()
	if !n.cfg.Auth.Enabled() {
		return nil
	}
	n.auth, err = auth.New(*n.cfg.Auth, auth.Options{
		Log: n.log, Throttle: transport.NewAuthThrottle(n.cfg.HTTP.Rates, n.metrics.CountRateLimited),
		Secrets: n.tokenSecrets, Issued: issued,
	})
	if invalid, ok := errors.AsType[*auth.FieldError](err); ok {
		return &ConfigError{Field: "Auth." + invalid.Field, Err: invalid.Err}
	}
	n.api.Auth = n.auth
	return err
}

// tokenSecrets implements auth.SecretSource. It prefers the cluster key, because that can be rotated and is in
// no data directory or backup.
func (n *nodeBuilder) tokenSecrets() (clusterID string, secrets [][]byte) {
	if p := n.cfg.Peers; p != nil && p.ClusterKey != nil {
		secrets = p.ClusterKey.GossipKeys()
	}
	if len(secrets) == 0 {
		secrets = [][]byte{n.cluster.IDSecret()}
	}
	return n.cluster.ClusterID(), secrets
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

// logOpenAccess logs what each listener serves without a credential. auth.Service logs the rules that
// admit anonymous clients, at the start and whenever they change.
func (n *nodeBuilder) logOpenAccess() {
	const message = "reachable without credentials"
	cfg, open := n.cfg, n.servers.listeners
	if open.public != nil {
		serves := `the index page, the client library, and what rules with "who": "anyone" allow`
		if n.auth.AcceptsGuests() {
			serves += `; anyone can sign in as a guest, and is then "authenticated" in rules`
		}
		if n.auth == nil {
			home := homePage(cfg, nil)
			serves = "everything: all Workers, the classes of projects without a Worker, and the Go classes [" +
				strings.Join(home.Names(), " ") + "]"
		}
		n.log.Info(message, "listener", "public", "address", open.public.Addr().String(), "serves", serves)
	}
	if open.admin != nil {
		serves := "health checks, metrics and the console's files"
		if cfg.AdminToken == "" && cfg.AdminTokensFile == "" {
			serves += "; on a loopback address, also the whole admin API"
		}
		n.log.Info(message, "listener", "admin", "address", open.admin.Addr().String(), "serves", serves)
	}
}
