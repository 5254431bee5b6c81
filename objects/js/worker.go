package js

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// wholeRequest is the length up to which a client's body is read before the Worker runs.
const wholeRequest = 16 << 10

// ServeWorker answers a request by the Worker: the script's default export. The values of the request's context go with
// the calls of objects, so that a client's request for a WebSocket can be passed on.
//
// An Idempotency-Key of the request covers each object call that the Worker makes. If the key is
// malformed, or the Worker fails after such a call has failed, ServeWorker writes nothing and returns
// that error of package actor, for the caller to report.
func (s *Script) ServeWorker(w http.ResponseWriter, r *http.Request, objects Objects) error {
	keyed, err := newIdempotentCalls(r)
	if err != nil {
		return err
	}
	switch err := s.serveWorker(w, r, objects, keyed); {
	case err == nil:
	case r.Context().Err() != nil:
		panic(http.ErrAbortHandler) // the client has left, which is nobody's fault
	case keyed.err() != nil:
		return keyed.err()
	default:
		s.fail(w, s.origin(), err)
	}
	return nil
}

func (s *Script) serveWorker(w http.ResponseWriter, r *http.Request, objects Objects, keyed *idempotentCalls) (err error) {
	body, err := clientBodyOf(r)
	if err != nil {
		return err
	}
	c := &invocation{objects: objects, keyed: keyed, open: 1} // its first turn
	c.own.party = c
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(r.Context()))
	s.background.Add(1)
	if err := s.join(s.workerSlot(), c, &c.vm); err != nil {
		c.cancel()
		s.background.Done()
		return err
	}
	client, answered := context.WithCancelCause(r.Context())
	defer func() {
		left := client.Err() != nil
		answered(web.ErrAnswered)
		c.linger(left)
	}()
	response, err := c.respond(incoming(client, r, stampClient(r), body))
	if err != nil {
		return err
	}
	if response.Status == http.StatusInternalServerError && keyed.err() != nil { // frameworks turn every exception into 500
		if response.Body.Stream != nil {
			_ = response.Body.Stream.Close() // it is not sent
		}
		return keyed.err()
	}
	if err := writeResponse(client, w, r, response, func(read func()) error { read(); return nil }); err != nil {
		s.report(s.origin(), fetchMethod, err)
		panic(http.ErrAbortHandler)
	}
	return nil
}

// workerSlot returns where the next call of the Worker runs: in the first VM that is free, which keeps few heaps in the
// processor's cache, or else in the one whose turn began last, so not behind one that computes for long.
func (s *Script) workerSlot() (slot *atomic.Pointer[vm]) {
	var latest int64
	for i := range s.workers {
		var began int64
		if v := s.workers[i].Load(); v != nil {
			began = v.busy.Load()
		}
		if began == 0 {
			return &s.workers[i]
		}
		if began > latest {
			slot, latest = &s.workers[i], began
		}
	}
	return slot
}

// respond runs the handler and waits for its response.
func (c *invocation) respond(request *web.Request) (*web.Response, error) {
	var response *web.Response
	err := c.vm.do(c.ctx, c, func() error {
		c.account = account{number: c.vm.nextNumber(), event: fetchMethod}
		return c.fetch(request, func(value engine.Value, err error) {
			if err == nil {
				response, err = c.vm.web.ReadResponse(value)
			}
			if err == nil {
				response.Socket.Free() // a 101 came from an object, which has the socket
			}
			c.result.settle(err)
		})
	})
	if err != nil {
		c.fail(err)
		return nil, err
	}
	c.count(-1, 0)
	done := make(chan struct{})
	c.result.notify(func() { close(done) })
	select {
	case <-done:
	case <-request.Context.Done():
		return nil, actor.ErrCallerLeft
	}
	if c.result.err != nil {
		return nil, c.result.err
	}
	return response, nil
}

// fetch calls the default export, an object or a class with a method fetch. It runs in a turn.
func (c *invocation) fetch(incoming *web.Request, settled settled) error {
	v := c.vm
	about, err := v.classes.context.New(engine.Number(float64(c.account.number)))
	if err != nil {
		return err
	}
	defer about.Free()
	request, err := v.web.NewRequest(incoming)
	if err != nil {
		return err
	}
	defer request.Free()
	return v.call(v.classes.serve, engine.Undefined(), []engine.Value{v.exports, request, v.env, about}, settled)
}

// stampClient sets the headers by which programs tell their clients apart, so that no client can choose them, and returns
// the scheme of the request. The door has put the client of a trusted proxy into RemoteAddr.
func stampClient(r *http.Request) (scheme string) {
	address, _, _ := net.SplitHostPort(r.RemoteAddr)
	scheme = "http"
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		scheme = "https"
	}
	if address == "" { // a class in Go calls
		return scheme
	}
	r.Header["Cf-Connecting-Ip"] = []string{address}
	r.Header["X-Forwarded-For"] = []string{address}
	r.Header["X-Forwarded-Proto"] = []string{scheme}
	return scheme
}

// clientBodyOf reads a short body, and leaves any other to whoever wants it.
func clientBodyOf(r *http.Request) (web.Body, error) {
	if r.ContentLength < 0 || r.ContentLength > wholeRequest {
		return web.Body{Stream: &clientBody{io.NopCloser(r.Body), r.ContentLength}}, nil
	}
	whole := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, whole); err != nil {
		return web.Body{}, fmt.Errorf("%w: %w", actor.ErrBody, err)
	}
	return web.Body{Bytes: whole}, nil
}

// clientBody is a body on its way from a client. Passed on to an object, it keeps its length.
type clientBody struct {
	io.ReadCloser

	length int64 // -1: unknown
}
