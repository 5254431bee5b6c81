package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/admission"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// Server is the public HTTP server of a node.
type Server struct {
	cfg        ServerConfig
	dispatcher Dispatcher
	gateway    *gateway.Gateway
	log        *slog.Logger
	rejections *connlimit.RejectionLog
	http       *http.Server
	wrapped    http.Handler // serveRequest inside ServerConfig.Middleware, or nil
	policy     *browserPolicy
	index      *indexPage
	module     *clientModule
	drainer    *connDrainer
	cancel     context.CancelFunc // cancels all requests
	proxies    trustedProxies
	backends   networks
	limiter    *requestLimiter
	rates      connlimit.RateLimiter
	signIns    connlimit.RateLimiter
	denials    *denialLog

	trustedHeaders []string
}

// NewServer returns a server. It takes ownership of the gateway and sets its dispatcher.
func NewServer(cfg ServerConfig, dispatcher Dispatcher, gateway *gateway.Gateway, log *slog.Logger) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	trusted, err := parseTrustedProxies(cfg.TrustedProxies)
	if err != nil {
		return nil, err
	}
	backends, err := parseNetworks("trusted backend", cfg.TrustedBackends)
	if err != nil {
		return nil, err
	}
	headers, err := parseTrustedHeaders(&cfg)
	if err != nil {
		return nil, err
	}
	policy, err := newBrowserPolicy(&cfg)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Server{
		cfg: cfg, dispatcher: dispatcher, gateway: gateway, log: log,
		policy: policy, index: newIndexPage(cfg.Index), drainer: &connDrainer{wait: cfg.DrainWait}, cancel: cancel,
		proxies: trusted, backends: backends, trustedHeaders: headers, module: newClientModule(), denials: newDenialLog(),
		rejections: connlimit.NewRejectionLog(log, slog.LevelWarn, "request rejected or failed", nil),
	}
	s.limiter = newRequestLimiter(cfg.Requests, cfg.Budget, &s.cfg.Events)
	s.http = &http.Server{
		Handler:                      s,
		ReadHeaderTimeout:            cfg.HeaderTimeout,
		IdleTimeout:                  cfg.IdleTimeout,
		MaxHeaderBytes:               cfg.HeaderBytes,
		DisableGeneralOptionsHandler: true,
		ErrorLog:                     slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		BaseContext:                  func(l net.Listener) context.Context { return connlimit.WithListener(ctx, l.Addr()) },
		ConnContext:                  connContext,
		ConnState: func(c net.Conn, state http.ConnState) {
			s.drainer.connState(c, state)
			endRequest(c, state)
		},
	}
	if cfg.Middleware != nil {
		s.wrapped = cfg.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveRequest(w, r, nil) }))
	}
	gateway.SetDispatcher(dispatcher)
	return s, nil
}

// Serve accepts connections from l and closes l on return. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	err := s.http.Serve(newLimitListener(l, s.cfg, s.proxies))
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("transport: serve clients on %s: %w", l.Addr(), err)
}

// Shutdown calls FinishRequests and then closes all WebSockets.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.FinishRequests(ctx)
	s.gateway.Close()
	return err
}

// StartDrain adds "Connection: close" to all further responses, so that keep-alive clients move to
// another node before this one stops.
func (s *Server) StartDrain() { s.drainer.start() }

// FinishRequests gives idle connections up to DrainWait to close. It then closes the listener and
// waits for the requests in flight. If ctx is done first, it aborts the requests and returns an
// error. Open WebSockets are not affected.
func (s *Server) FinishRequests(ctx context.Context) error {
	s.drainer.awaitIdle(ctx)
	err := s.http.Shutdown(ctx)
	s.limiter.stop()
	if err != nil {
		s.cancel()
		err = errors.Join(fmt.Errorf("transport: wait for requests to finish: %w", err), s.http.Close())
	}
	s.limiter.wait()
	s.cancel()
	return err
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if client, ok := r.Context().Value(connContextKey{}).(*clientConn); ok {
		client.headers.parsed(client, r)
	}
	r, malformed := normalize(r)
	if !asksForRefusal(r) {
		s.serveWrapped(w, r, malformed)
		return
	}
	refusal, trusted := &refusalWriter{ResponseWriter: w}, s.policy.checkOrigin(r) == nil
	s.serveWrapped(refusal, r, malformed)
	refusal.send(r, trusted)
}

func (s *Server) serveWrapped(w http.ResponseWriter, r *http.Request, malformed error) {
	if s.wrapped != nil && malformed == nil {
		s.wrapped.ServeHTTP(w, r)
		return
	}
	s.serveRequest(w, r, malformed)
}

// serveRequest admits and serves a request. malformed is the error of normalize.
func (s *Server) serveRequest(w http.ResponseWriter, r *http.Request, malformed error) {
	c := s.newRequest(w, r)
	if c.Body != nil {
		defer c.Body.Finish()
	}
	defer func() { c.socket.Release() }()
	r = s.proxies.withClientIP(r)
	c.address = knownClient(r, c.request.RemoteAddr)
	from := requestmeta.ClientIP(r.Context())
	if s.cfg.Admission != nil {
		acquire := (*admission.Queue).Acquire
		if websocket.IsWebSocketUpgrade(r) {
			acquire = (*admission.Queue).AcquirePatiently
		}
		slot, err := acquire(s.cfg.Admission, r.Context(), from)
		if err != nil {
			c.shed(r, from)
			s.cfg.Events.RequestDone("", c.Status, c.problem, 0)
			return
		}
		defer slot.Release()
	}
	if err := s.limiter.acquire(from, c.Body); err != nil {
		p := c.fail(r, err)
		s.cfg.Events.RequestDone("", p.Status, p.Code, 0)
		return
	}
	defer s.limiter.release(from)

	c.admitted = time.Now()
	defer func() {
		s.cfg.Events.RequestDone(c.class, c.Status, c.problem, time.Since(c.admitted))
		c.span.EndRequest(r.Method, c.class, c.Status, c.problem)
	}()
	err := malformed
	if err == nil {
		err = c.serve(r)
	}
	if err != nil {
		c.fail(r, cmp.Or(c.count(r), err)) // a request counts even if it fails before its client is known
	}
}

// Dispatcher delivers requests and messages to objects. forward.Router implements it.
type Dispatcher interface {
	gateway.Dispatcher

	// IDs returns the ID source of a class, or false if the class is unknown.
	IDs(class string) (record.IDSource, bool)
}
