package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/console"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

const (
	headerBytes  = 16 << 10
	readTimeout  = 10 * time.Second
	writeTimeout = 30 * time.Second // pprof extends this timeout by the profile's duration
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
	// Operations maps http.ServeMux patterns, such as "POST /drain", to the endpoints under Prefix.
	Operations map[string]Operation
	// Token is a bearer token with all roles, and Tokens are named tokens. Without either, operations
	// and profiles are served only on loopback.
	Token  string
	Tokens *reload.Files[Tokens]
	// TLS, if not nil, makes the listener serve HTTPS.
	TLS *tls.Config
	// Rejected, if not nil, is called for each request that is rejected before authentication.
	Rejected func()

	// Audit, if not nil, receives the audit log, one JSON line per Write. It requires Node, which
	// returns the node's name, and AuditFailed, which is called for each failed Write.
	Audit       io.Writer
	Node        func() string
	AuditFailed func()
}

// Server serves the admin listener.
type Server struct {
	http *http.Server
	tls  *tls.Config
}

// New returns a server. It fails if an operation declares no role.
func New(cfg Config, log *slog.Logger) (*Server, error) {
	if cfg.Audit == nil {
		cfg.Audit, cfg.Node = io.Discard, func() string { return "" }
	}
	mux := http.NewServeMux()
	if err := console.Register(mux); err != nil {
		return nil, err
	}
	mux.HandleFunc("GET /livez", healthHandler(cfg.Health.Live))
	mux.HandleFunc("GET /readyz", healthHandler(cfg.Health.Ready))
	mux.HandleFunc("GET /startupz", healthHandler(cfg.Health.Started))
	mux.Handle("GET /metrics", serialize(promhttp.HandlerFor(cfg.Metrics, promhttp.HandlerOpts{
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelError),
	})))
	auth := newAuthenticator(&cfg, log)
	operations := make(map[string]Operation)
	maps.Copy(operations, cfg.Operations)
	operations["GET /openapi.json"] = JSON(RoleRead, "Describe this API", func(*http.Request) (map[string]any, error) {
		return OpenAPI(operations), nil
	})
	for pattern, operation := range operations {
		if operation.Role == 0 {
			return nil, fmt.Errorf("transport: admin endpoint %q declares no role", pattern)
		}
		mux.Handle(prefixed(pattern), auth.protect(operation.Role, Handler(operation.Do, log)))
	}
	for path, profile := range map[string]http.HandlerFunc{
		"":        pprof.Index, // also serves the named profiles
		"cmdline": pprof.Cmdline, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		mux.Handle("GET /debug/pprof/"+path, auth.protect(RoleData, profile))
	}
	return &Server{tls: cfg.TLS, http: &http.Server{
		Handler:           inertResponses(auth.sameOrigin(jsonNotFound(mux, auth))),
		ConnContext:       withConn,
		BaseContext:       func(l net.Listener) context.Context { return connlimit.WithListener(context.Background(), l.Addr()) },
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       writeTimeout,
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}}, nil
}

// Serve accepts connections from l and closes l on return. It returns nil after Shutdown.
func (a *Server) Serve(l net.Listener) error {
	l = &evictingListener{Listener: l, limiter: connlimit.NewPreAuthLimiter(maxConnections, maxPerAddress, &connlimit.KnownPeers{})}
	if a.tls != nil {
		l = tls.NewListener(l, a.tls)
	}
	err := a.http.Serve(l)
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

// inertResponses keeps browsers from running, framing or embedding a response. Responses can contain
// the data of objects, and share their origin with the console, which holds a token. The console's
// own files replace the policy.
func inertResponses(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		h.ServeHTTP(w, r)
	})
}

// serialize runs h for one request at a time, in order of arrival, which bounds the CPU that clients
// without a token can use. The response is sent afterwards, so a slow client delays no other.
func serialize(h http.Handler) http.Handler {
	running := make(chan struct{}, 1)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case running <- struct{}{}:
		case <-r.Context().Done():
			panic(http.ErrAbortHandler) // otherwise net/http would send an empty 200
		}
		response := &responseRecorder{header: w.Header(), status: http.StatusOK}
		func() {
			defer func() { <-running }()
			h.ServeHTTP(response, r)
		}()
		w.WriteHeader(response.status)
		_, _ = response.body.WriteTo(w) // fails only if the client is gone
	})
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
