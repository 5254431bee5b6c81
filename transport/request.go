package transport

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// streamedBodyBytes is the size above which a body is streamed to the object instead of buffered.
const streamedBodyBytes = 1 << 20

// clientRequest is the state of one request on the public listener.
type clientRequest struct {
	httpio.StatusWriter

	server  *Server
	request *http.Request // as received
	class   string        // empty until the class is known to exist
	problem string        // the runtime's error code, if it responded with an error
	routed  bool          // a handler of ServerConfig.Route or Routes serves the request
	ownCORS bool          // that handler implements CORS
	direct  bool          // the client asks for the owner of object
	object  actor.ID      // zero until the request is routed

	address       netip.Addr    // the client's, or zero behind a proxy that is not trusted
	cookieAllowed bool          // the request's origin may use the client's cookies
	resource      auth.Resource // zero until the request is authorized
	grant         *auth.Grant   // nil unless the node has checked the rules for the client
	counted       bool          // the request has been counted against a rate limit

	socket *connlimit.SocketSlot // nil unless a handshake counts against a limit

	arrived  time.Time // zero if tracing is disabled
	admitted time.Time
	span     *tracing.Span // nil unless the request belongs to a trace
}

func (s *Server) newRequest(w http.ResponseWriter, r *http.Request) *clientRequest {
	c := &clientRequest{server: s, request: r, StatusWriter: httpio.StatusWriter{ResponseWriter: w}, arrived: s.cfg.Tracer.Now()}
	c.Editor = c
	if r.Body != nil && r.Body != http.NoBody {
		c.Body = s.body(w, r)
	}
	return c
}

// body wraps the request body with the size limit and stall timeout. The limits also apply to
// rejected requests, because net/http reads part of the body before it writes the response.
func (s *Server) body(w http.ResponseWriter, r *http.Request) *httpio.TimeoutBody {
	rc := http.NewResponseController(w)
	if r.ContentLength < 0 || r.ContentLength > streamedBodyBytes {
		// Without full duplex, net/http reads the whole body before it writes the response.
		_ = rc.EnableFullDuplex()
	}
	return httpio.NewBody(http.MaxBytesReader(w, r.Body, s.cfg.BodyBytes), rc, s.cfg.BodyStall, r.Trailer)
}

// FinishHeaders implements httpio.HeaderEditor.
func (c *clientRequest) FinishHeaders(h http.Header) (last bool) {
	if !c.ownCORS {
		c.server.policy.setHeaders(h, c.request)
	}
	if c.object != (actor.ID{}) && h[problem.Header] == nil {
		h[problem.HeaderSource] = []string{"object"}
	}
	if c.direct && c.isBackend() && c.object != (actor.ID{}) {
		if owner := c.server.cfg.OwnerURL(c.object); owner != "" {
			h[HeaderOwnerURL] = []string{owner}
		}
	}
	return c.server.drainer.started()
}

// shedBodyBytes is the largest body that is read in order to keep the connection of a shed request.
const shedBodyBytes = 64 << 10

// shed rejects a request that was not admitted. To keep that cheap, the response is constant and
// nothing is logged.
func (c *clientRequest) shed(r *http.Request, from netip.Addr) {
	// Otherwise the connection would have to be closed, and a reconnect costs more than a request.
	if r.ContentLength > 0 && r.ContentLength <= shedBodyBytes && c.Body.AcquireSlot(c.server.limiter.bodies, from) == nil {
		_ = c.SetReadDeadline(time.Now().Add(httpio.DiscardTimeout)) // cannot fail, because there is a body
		_, _ = io.Copy(io.Discard, c.Body)                           // if this fails, the client gets no further response
	}
	c.server.cfg.Admission.PaceRejection(r.Context())
	c.problem = "overloaded"
	h := c.Header()
	h["Content-Type"], h["Retry-After"] = []string{"application/json"}, []string{"1"}
	h[problem.Header] = []string{c.problem}
	c.WriteHeader(http.StatusServiceUnavailable)
	_, _ = io.WriteString(c, shedBody) // fails only if the client is gone
}

const shedBody = `{"error":{"code":"overloaded","message":"The node is overloaded. Nothing was done; try again."}}` + "\n"

func (c *clientRequest) fail(r *http.Request, err error) problem.Problem {
	r = c.withSpan(r)
	p, id := writeError(&c.StatusWriter, r, c.server.log, c.server.rejections, err)
	if c.problem = p.Code; p.Status == http.StatusForbidden {
		c.logDenial(r, p, id)
	}
	return p
}

// startTrace starts the request's span, and returns r with that span in its context. It runs after
// authentication, which decides whether the client's trace context is trusted.
func (c *clientRequest) startTrace(r *http.Request) *http.Request {
	s := c.server
	if s.cfg.Tracer == nil {
		return r
	}
	trusted := r.Header["Traceparent"] != nil && c.isBackend()
	c.span = s.cfg.Tracer.Request(r, c.arrived, trusted)
	c.span.WaitedUntil(tracing.AdmissionWait, c.arrived, c.admitted)
	return c.withSpan(r)
}

func (c *clientRequest) withSpan(r *http.Request) *http.Request {
	if c.span == nil {
		return r
	}
	return r.WithContext(tracing.WithSpan(r.Context(), c.span))
}

// serve routes and handles the request. If it returns an error, nothing has been written.
func (c *clientRequest) serve(r *http.Request) error {
	s := c.server
	if headerFields(r) > maxHeaderFields {
		return problem.ErrHeaderFields
	}
	if err := s.policy.checkHost(r); err != nil {
		return err
	}
	// These checks read headers that are then dropped.
	c.direct = s.cfg.OwnerURL != nil && r.Header[HeaderDirect] != nil
	c.cookieAllowed = s.cfg.Auth != nil && s.policy.cookieAllowed(r)
	crossOrigin := s.policy.checkOrigin(r)
	c.dropUntrustedHeaders(r)
	r = c.withLocator(r)
	path := r.URL.EscapedPath()
	if s.cfg.Route != nil && path != clientModulePath && (path != signInPath || !s.cfg.Auth.AcceptsGuests()) {
		if handler := s.cfg.Route(r); handler != nil {
			return c.serveRouted(r, handler, true)
		}
	}
	if crossOrigin != nil {
		return crossOrigin
	}
	if isPreflight(r) {
		return c.servePreflight(r)
	}
	if s.cfg.Routes != nil && !isReserved(path) {
		if _, pattern := s.cfg.Routes.Handler(r); pattern != "" {
			return c.serveRouted(r, Worker{Handler: s.cfg.Routes, Name: auth.RoutesWorker}, false)
		}
	}
	return c.serveOwn(r, path)
}

// serveOwn serves an object or another of the node's own paths.
func (c *clientRequest) serveOwn(r *http.Request, path string) error {
	rt, err := parseRoute(path)
	switch {
	case err != nil:
		return err
	case rt.kind == routeSignIn:
		return c.signIn(r)
	case rt.class == "":
		return c.servePage(r, rt.kind)
	}
	if r, err = c.authorize(r, rt.resource()); err != nil {
		return err
	}
	ids, err := c.server.lookupClass(r.Context(), rt.class)
	if err != nil {
		return err
	}
	if ids.Internal() {
		return actor.ErrInternalOnly
	}
	c.class = rt.class
	if rt.kind == routeNewID {
		return c.newID(r, ids)
	}
	return c.serveObject(r, rt, ids)
}

func (c *clientRequest) servePreflight(r *http.Request) error {
	err := c.count(r)
	if err == nil {
		c.WriteHeader(http.StatusNoContent)
	}
	return err
}

// servePage serves one of the node's own pages, which need no credential.
func (c *clientRequest) servePage(r *http.Request, kind routeKind) error {
	if err := c.count(r); err != nil {
		return err
	}
	if kind == routeClientModule {
		return c.server.module.serve(&c.StatusWriter, r)
	}
	return c.server.index.serve(&c.StatusWriter, r, kind)
}

// lookupClass finds a class by name, on this node or a peer.
func (s *Server) lookupClass(ctx context.Context, class string) (record.IDSource, error) {
	if ids, ok := s.dispatcher.IDs(class); ok {
		return ids, nil
	}
	err := actor.ErrUnknownClass
	if s.cfg.Classes != nil {
		var ids record.IDSource
		if ids, err = s.cfg.Classes.Find(ctx, class); err == nil {
			return ids, nil
		}
	}
	if errors.Is(err, actor.ErrUnknownClass) {
		err = &problem.UnknownClassError{Names: s.cfg.Index.Names()}
	}
	return record.IDSource{}, err
}

// newID handles POST /ids/{class}. It only generates an ID; the first write creates the object.
func (c *clientRequest) newID(r *http.Request, ids record.IDSource) error {
	if r.Method != http.MethodPost {
		return problem.ErrMethod
	}
	body, _ := json.Marshal(struct { // cannot fail
		ID string `json:"id"`
	}{ids.Unique().String()})
	c.Header().Set("Content-Type", "application/json")
	c.WriteHeader(http.StatusCreated)
	_, _ = c.Write(append(body, '\n')) // fails only if the client is gone
	return nil
}

func (c *clientRequest) serveObject(r *http.Request, rt parsedRoute, ids record.IDSource) error {
	s := c.server
	target, err := rt.target(ids)
	if err != nil {
		return err
	}
	c.object = target.ID
	if r.ContentLength > s.cfg.BodyBytes {
		return problem.ErrBodyLarge
	}
	or := rt.objectRequest(r)
	if websocket.IsWebSocketUpgrade(r) {
		err = s.gateway.Serve(&c.StatusWriter, or, target, rt.class)
	} else {
		err = c.dispatch(or, target)
	}
	return c.finish(r, err, target)
}

func (c *clientRequest) serveRouted(r *http.Request, handler http.Handler, ownCORS bool) (err error) {
	allowed := r
	if _, rejects := handler.(Rejection); rejects {
		err = c.count(r)
	} else {
		allowed, err = c.authorize(r, auth.Resource{Worker: workerName(handler), Path: r.URL.EscapedPath()})
	}
	switch {
	case err != nil && isPreflight(r) && !errors.Is(err, problem.ErrRateLimited): // a preflight never has a credential
		return c.servePreflight(r)
	case err != nil:
		return err
	case idempotency.IsRetry(r):
		return idempotency.ErrNotRepeatable
	}
	r, c.routed, c.ownCORS = allowed, true, ownCORS
	if r.ContentLength > c.server.cfg.BodyBytes {
		return problem.ErrBodyLarge
	}
	if websocket.IsWebSocketUpgrade(r) {
		err = c.server.gateway.ServeRouted(&c.StatusWriter, r, handler)
	} else {
		r = r.WithContext(r.Context())
		if c.Body != nil {
			r.Body = c.Body
		}
		if handler.ServeHTTP(&c.StatusWriter, r); c.Upgraded {
			err = problem.ErrNoUpgrade
		}
	}
	return c.finish(r, err, record.Target{})
}

// finish returns the error to send to the client, or aborts the response if it has already begun.
// target is zero for a handler of ServerConfig.Route.
func (c *clientRequest) finish(r *http.Request, err error, target record.Target) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, actor.ErrCallerLeft):
		panic(http.ErrAbortHandler) // otherwise net/http would send a 200
	case c.Status != 0:
		source := []any{"path", connlimit.Truncate(r.URL.Path)}
		if !c.routed {
			source = record.LogAttrs(c.class, target.Name, target.ID.String())
		}
		c.server.cfg.Tracer.Logger(c.server.log).ErrorContext(r.Context(), "response aborted", append(source, "error", err)...)
		panic(http.ErrAbortHandler)
	}
	c.Upgraded = false
	if c.Body != nil {
		c.Body.Finish() // a pending Read would block the response
	}
	return err
}

func (c *clientRequest) dispatch(r *http.Request, target record.Target) error {
	if c.Body != nil {
		r.Body = c.Body
	}
	err := c.server.dispatcher.Dispatch(&c.StatusWriter, r, target, actor.SocketID{})
	if err == nil && c.Upgraded {
		err = problem.ErrNoUpgrade
	}
	return err
}

// At most 1/bodyQuotaDivisor of the request slots may be held by requests awaiting their bodies.
const bodyQuotaDivisor = 4

type requestLimiter struct {
	budget   *membudget.Budget
	events   *MetricHooks
	requests *connlimit.PerAddressQuota
	bodies   *connlimit.PerAddressQuota // requests whose body is still arriving

	mu      sync.Mutex // guards stopped, and orders running.Add before Wait
	stopped bool
	running sync.WaitGroup
}

func newRequestLimiter(requests int, l *membudget.Budget, events *MetricHooks) *requestLimiter {
	return &requestLimiter{
		budget: l, events: events,
		requests: connlimit.NewQuota(requests), bodies: connlimit.NewQuota(max(requests/bodyQuotaDivisor, 1)),
	}
}

// acquire reserves a slot for a request. Until its body has arrived, the request also counts
// against a smaller quota, so that clients cannot occupy every slot by withholding their bodies. On
// success the caller must call release.
func (a *requestLimiter) acquire(from netip.Addr, body *httpio.TimeoutBody) error {
	if err := a.requests.Acquire(from); err != nil {
		return err
	}
	err := body.AcquireSlot(a.bodies, from)
	if err == nil {
		err = a.begin()
	}
	if err != nil {
		a.requests.Release(from)
	}
	return err
}

func (a *requestLimiter) begin() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped {
		return problem.ErrClosed
	}
	a.running.Add(1)
	a.budget.Add(membudget.Headers, RequestBytes)
	a.events.Requests(1)
	return nil
}

func (a *requestLimiter) release(from netip.Addr) {
	a.requests.Release(from)
	a.budget.Add(membudget.Headers, -RequestBytes)
	a.events.Requests(-1)
	a.running.Done()
}

// stop rejects all further requests.
func (a *requestLimiter) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
}

// wait blocks until no request is in flight. It must be called after stop.
func (a *requestLimiter) wait() { a.running.Wait() }
