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

// streamedBodyBytes is the size from which on a body of known length is not read
// whole before the object runs, so that the object may answer while it arrives.
const streamedBodyBytes = 1 << 20

// clientCall is a client's request on its way through the door.
type clientCall struct {
	httpcall.Answer

	server  *Server
	request *http.Request // as it came
	class   string        // "" until it is known that there is one of that name
	problem string        // code of the error that the runtime answered with; "": it did not
	program bool          // in front of the objects, which answers
}

func (s *Server) newCall(w http.ResponseWriter, r *http.Request) *clientCall {
	c := &clientCall{server: s, request: r, Answer: httpcall.Answer{ResponseWriter: w}}
	c.Dresser = c
	if r.Body != nil && r.Body != http.NoBody {
		c.Body = s.body(w, r)
	}
	return c
}

// body bounds the request's body in size and in silence. Every body is bounded,
// also that of a request which is refused, because net/http reads some of it
// before it writes the answer.
func (s *Server) body(w http.ResponseWriter, r *http.Request) *httpcall.Body {
	rc := http.NewResponseController(w)
	if r.ContentLength < 0 || r.ContentLength > streamedBodyBytes {
		// Otherwise net/http would read the body to its end before the first byte
		// of the answer. Where it is not supported that is what happens.
		_ = rc.EnableFullDuplex()
	}
	return httpcall.NewBody(http.MaxBytesReader(w, r.Body, s.cfg.BodyBytes), rc, s.cfg.BodyStall, r.Trailer)
}

// Dress implements httpcall.Dresser.
func (c *clientCall) Dress(h http.Header) (last bool) {
	if !c.program {
		c.server.doorman.dress(h, c.request)
	}
	return c.server.farewell.isSaid()
}

// fail answers with an error.
func (c *clientCall) fail(r *http.Request, err error) problem.Problem {
	p := writeError(&c.Answer, r, c.server.log, c.server.refused, err)
	c.problem = p.Code
	return p
}

// serve finds out what a request is for and has it answered. After an error nothing has
// been written.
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

// idsOf finds a class by its name, on this node or another.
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

// newID answers POST /ids/{class}. The object exists from its first write on.
func (c *clientCall) newID(r *http.Request, ids record.IDSource) error {
	if r.Method != http.MethodPost {
		return problem.ErrMethod
	}
	body, _ := json.Marshal(struct { // one string always marshals
		ID string `json:"id"`
	}{ids.Unique().String()})
	c.Header().Set("Content-Type", "application/json")
	c.WriteHeader(http.StatusCreated)
	_, _ = c.Write(append(body, '\n')) // a client that has gone does not want it
	return nil
}

// run brings a request to its object.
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

// pass has a program answer a request.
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

// conclude returns the error with which the call is to be answered. What has begun to answer is cut off.
func (c *clientCall) conclude(r *http.Request, err error, key, by string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, actor.ErrCallerLeft):
		panic(http.ErrAbortHandler) // else net/http would answer for the object
	case c.Status != 0:
		c.server.log.ErrorContext(r.Context(), "answer cut off", key, by, "error", err)
		panic(http.ErrAbortHandler)
	}
	c.Switched = false
	if c.Body != nil {
		c.Body.Finish() // before the answer, which waits for a Read that is under way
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
