package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

const (
	headerBytes  = 16 << 10
	readTimeout  = 10 * time.Second
	writeTimeout = 30 * time.Second // pprof extends this timeout by the profile's duration
	maxScrapes   = 4                // concurrent scrapes; further ones get a 503
)

// HealthChecks holds the health checks. Each returns nil, or an error whose text becomes the response.
type HealthChecks struct {
	Live    func(ctx context.Context) error // failure means that the node needs a restart
	Ready   func(ctx context.Context) error // success means that the node should receive traffic
	Started func(ctx context.Context) error // success means that startup has finished
}

// Config configures a Server.
type Config struct {
	Health  HealthChecks
	Metrics prometheus.Gatherer
	// Operations maps http.ServeMux patterns, such as "POST /drain", to handlers.
	Operations map[string]OperationFunc
	// Token is the bearer token for operations and profiles. If it is empty, they are served only
	// on loopback.
	Token string
	// Rejected, if not nil, is called for each request that is rejected before authentication.
	Rejected func()
}

// Server serves the admin listener.
type Server struct {
	http *http.Server
}

// New returns a server.
func New(cfg Config, log *slog.Logger) *Server {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", healthHandler(cfg.Health.Live))
	mux.HandleFunc("GET /readyz", healthHandler(cfg.Health.Ready))
	mux.HandleFunc("GET /startupz", healthHandler(cfg.Health.Started))
	mux.Handle("GET /metrics", promhttp.HandlerFor(cfg.Metrics, promhttp.HandlerOpts{
		ErrorLog:            slog.NewLogLogger(log.Handler(), slog.LevelError),
		MaxRequestsInFlight: maxScrapes,
	}))
	auth := newAuthenticator(cfg.Token, log, cfg.Rejected)
	for pattern, operation := range cfg.Operations {
		mux.Handle(pattern, auth.protect(Handler(operation, log)))
	}
	for path, profile := range map[string]http.HandlerFunc{
		"":        pprof.Index, // also serves the named profiles
		"cmdline": pprof.Cmdline, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		mux.Handle("GET /debug/pprof/"+path, auth.protect(profile))
	}
	return &Server{http: &http.Server{
		Handler:           limitRequests(auth.sameOrigin(jsonNotFound(mux, auth))),
		ConnContext:       withConn,
		BaseContext:       func(l net.Listener) context.Context { return connlimit.WithListener(context.Background(), l.Addr()) },
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       writeTimeout,
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}}
}

// Serve accepts connections from l and closes l on return. It returns nil after Shutdown.
func (a *Server) Serve(l net.Listener) error {
	err := a.http.Serve(&evictingListener{
		Listener: l, idle: connlimit.NewPreAuthLimiter(maxConnections, maxPerAddress, &connlimit.KnownPeers{}),
	})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("transport: serve admin listener on %s: %w", l.Addr(), err)
}

// Shutdown waits for the requests in flight, and aborts them when ctx is done.
func (a *Server) Shutdown(ctx context.Context) error {
	if err := a.http.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("transport: wait for admin requests to finish: %w", err), a.http.Close())
	}
	return nil
}

func healthHandler(check func(ctx context.Context) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		if err := check(r.Context()); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, err.Error()+"\n") // fails only if the client is gone
			return
		}
		_, _ = io.WriteString(w, "ok\n")
	}
}
