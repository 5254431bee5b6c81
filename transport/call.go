package transport

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/httpcall"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// streamedBodyBytes is the size above which a body is streamed to the object instead of buffered.
const streamedBodyBytes = 1 << 20

// clientRequest is the state of one request on the public listener.
type clientCall struct {
	httpcall.Answer

	server  *Server
	request *http.Request // as received
	class   string        // empty until the class is known to exist
	problem string        // the runtime's error code, if it responded with an error
	program bool          // a middleware handles the request
}

func (s *Server) newCall(w http.ResponseWriter, r *http.Request) *clientCall {
	c := &clientCall{server: s, request: r, Answer: httpcall.Answer{ResponseWriter: w}}
	c.Dresser = c
	if r.Body != nil && r.Body != http.NoBody {
		c.Body = s.body(w, r)
	}
	return c
}

// body applies the size limit and stall timeout. Rejected requests need them too, because net/http
// reads part of the body before it writes the response.
func (s *Server) body(w http.ResponseWriter, r *http.Request) *httpcall.Body {
	rc := http.NewResponseController(w)
	if r.ContentLength < 0 || r.ContentLength > streamedBodyBytes {
		// Without full duplex, net/http reads the whole body before it writes the response.
		_ = rc.EnableFullDuplex()
	}
	return httpcall.NewBody(http.MaxBytesReader(w, r.Body, s.cfg.BodyBytes), rc, s.cfg.BodyStall, r.Trailer)
}

// FinishHeaders implements httpio.HeaderHook.
func (c *clientCall) Dress(h http.Header) (last bool) {
	if !c.program {
		c.server.doorman.dress(h, c.request)
	}
	return c.server.farewell.isSaid()
}

func (c *clientCall) fail(r *http.Request, err error) problem.Problem {
	p := writeError(&c.Answer, r, c.server.log, c.server.refused, err)
	c.problem = p.Code
	return p
}

// serve routes and handles the request. If it returns an error, nothing has been written.
func (c *clientCall) serve(r *http.Request) error {
	s := c.server
	if err := s.doorman.admit(r); err != nil {
		return err
	}
	if s.cfg.Front != nil {
		if program := s.cfg.Front(r); program != nil {
			c.program = true
			return c.pass(r, program)
		}
	}
	if err := s.doorman.admitPage(r); err != nil {
		return err
	}
	if isPreflight(r) {
		c.WriteHeader(http.StatusNoContent)
		return nil
	}
	rt, err := parseRoute(r.URL.EscapedPath())
	if err != nil {
		return err
	}
	if rt.class == "" {
		return s.home.serve(&c.Answer, r, rt.kind)
	}
	ids, err := s.idsOf(r.Context(), rt.class)
	if err != nil {
		return err
	}
	if ids.ObjectsOnly() {
		return actor.ErrObjectsOnly
	}
	c.class = rt.class
	if rt.kind == routeNewID {
		return c.newID(r, ids)
	}
	return c.run(r, rt, ids)
}

// lookupClass finds a class by name, on this node or a peer.
func (s *Server) idsOf(ctx context.Context, class string) (record.IDSource, error) {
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
		err = &problem.UnknownClassError{Names: s.cfg.Home.Names()}
	}
	return record.IDSource{}, err
}

// newID handles POST /ids/{class}. The object is created by its first write.
func (c *clientCall) newID(r *http.Request, ids record.IDSource) error {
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

func (c *clientCall) run(r *http.Request, rt route, ids record.IDSource) error {
	s := c.server
	target, err := rt.target(ids)
	if err != nil {
		return err
	}
	if r.ContentLength > s.cfg.BodyBytes {
		return problem.ErrBodyLarge
	}
	or, err := rt.objectRequest(r)
	if err != nil {
		return err
	}
	if websocket.IsWebSocketUpgrade(r) {
		err = s.gateway.Serve(&c.Answer, or, target, rt.class)
	} else {
		err = c.dispatch(or, target)
	}
	return c.conclude(r, err, "object", target.ID.String())
}

func (c *clientCall) pass(r *http.Request, program http.Handler) (err error) {
	if r.ContentLength > c.server.cfg.BodyBytes {
		return problem.ErrBodyLarge
	}
	if websocket.IsWebSocketUpgrade(r) {
		err = c.server.gateway.ServeThrough(&c.Answer, r, program)
	} else {
		r = r.WithContext(r.Context())
		if c.Body != nil {
			r.Body = c.Body
		}
		if program.ServeHTTP(&c.Answer, r); c.Switched {
			err = problem.ErrNoUpgrade
		}
	}
	return c.conclude(r, err, "path", r.URL.Path)
}

// finish returns the error to respond with. If the response has already begun, it aborts it.
func (c *clientCall) conclude(r *http.Request, err error, key, by string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, actor.ErrCallerLeft):
		panic(http.ErrAbortHandler) // otherwise net/http would send a 200
	case c.Status != 0:
		c.server.log.ErrorContext(r.Context(), "response aborted", key, by, "error", err)
		panic(http.ErrAbortHandler)
	}
	c.Switched = false
	if c.Body != nil {
		c.Body.Finish() // a pending Read would block the response
	}
	return err
}

func (c *clientCall) dispatch(r *http.Request, target record.Target) error {
	if c.Body != nil {
		r.Body = c.Body
	}
	err := c.server.dispatcher.Dispatch(&c.Answer, r, target, actor.SocketID{})
	if err == nil && c.Switched {
		err = problem.ErrNoUpgrade
	}
	return err
}
