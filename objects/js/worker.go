package js

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// maxBufferedBody is the largest request body that is read before the Worker runs.
const maxBufferedBody = 16 << 10

// ServeWorker serves a request with the script's default export. Object calls inherit the values of
// the request's context, so that a WebSocket upgrade can be forwarded.
func (s *Script) ServeWorker(w http.ResponseWriter, r *http.Request, objects ObjectResolver) {
	span := tracing.SpanOf(r.Context()).Worker(s.bundle.Script, s.options.Version)
	defer span.End(nil)
	if span.Sampled() {
		r = r.WithContext(tracing.WithSpan(r.Context(), span))
	}
	err := s.serveWorker(w, r, objects)
	span.Fail(err)
	switch {
	case err == nil:
	case r.Context().Err() != nil:
		panic(http.ErrAbortHandler) // the client has left
	default:
		s.fail(w, s.origin().in(span), err)
	}
}

func (s *Script) serveWorker(w http.ResponseWriter, r *http.Request, objects ObjectResolver) (err error) {
	body, err := clientBodyOf(r)
	if err != nil {
		return err
	}
	c, err := s.newWorkerRequest(r.Context(), objects)
	if err != nil {
		return err
	}
	// The request's signal is not derived from client, which would cost a channel and a map. That is
	// not needed, because this function returns as soon as the client has left.
	client := r.Context()
	signal, endSignal := context.WithCancelCause(context.Background())
	defer func() {
		left := client.Err()
		endSignal(cmp.Or(left, web.ErrResponded))
		c.linger(waitUntilTimeout, left != nil)
	}()
	response, err := c.respond(client.Done(), incoming(signal, r, setClientHeaders(r), body))
	if err != nil {
		return err
	}
	if err := writeResponse(client, w, r, response, func(read func()) error { read(); return nil }); err != nil {
		s.report(c.origin(), fetchMethod, err)
		panic(http.ErrAbortHandler)
	}
	return nil
}

// newWorkerRequest assigns a VM to a new request, which has the values of ctx but outlasts it. The
// caller must call handle and then linger.
func (s *Script) newWorkerRequest(ctx context.Context, objects ObjectResolver) (*workerRequest, error) {
	c := &workerRequest{objects: objects, open: 1} // the first turn counts as pending work
	c.own.turnOwner = c
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.background.Add(1)
	if err := s.join(s.workerSlot(), c, &c.vm); err != nil {
		c.cancel()
		s.background.Done()
		return nil, err
	}
	return c, nil
}

// workerSlot chooses the VM for a Worker request. It prefers the first idle VM, for CPU cache
// locality. If all are busy, it picks the VM whose turn started last.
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

// A workerHandler calls JavaScript in the first turn of a Worker request. It borrows about, the
// handler's ctx argument.
type workerHandler func(about engine.Value, settled handlerDoneFunc) error

// handle starts a handler and waits until it has finished or left is closed. consume receives the
// handler's result, in the turn in which the handler finishes.
func (c *workerRequest) handle(left <-chan struct{}, event string, start workerHandler, consume func(engine.Value) error) error {
	err := c.vm.do(c.ctx, c, func() error {
		c.usage = resourceUsage{turnOwnerID: c.vm.nextTurnOwnerID(), event: event}
		about, err := c.vm.classes.context.New(engine.Number(float64(c.usage.turnOwnerID)))
		if err != nil {
			return err
		}
		defer about.Free()
		return start(about, func(value engine.Value, err error) {
			if err == nil {
				err = consume(value)
			}
			c.result.settle(err)
		})
	})
	if err != nil {
		c.fail(err)
		return err
	}
	c.count(-1, 0)
	done := make(chan struct{})
	c.result.notify(func() { close(done) })
	select {
	case <-done:
		runtime.Gosched() // see "Order of work" in DESIGN.md
		return c.result.err
	case <-left:
		return actor.ErrCallerLeft
	}
}

// respond calls the fetch method of the script's default export and waits for its response, or until
// left is closed.
func (c *workerRequest) respond(left <-chan struct{}, incoming *web.Request) (*web.Response, error) {
	v := c.vm
	var response *web.Response
	err := c.handle(left, fetchMethod, func(about engine.Value, settled handlerDoneFunc) error {
		request, err := v.web.NewRequest(incoming)
		if err != nil {
			return err
		}
		defer request.Free()
		return v.call(v.classes.serve, engine.Undefined(), []engine.Value{v.exports, request, v.env, about}, settled)
	}, func(value engine.Value) (err error) {
		response, err = c.readResponse(value)
		return err
	})
	if err != nil {
		return nil, err
	}
	return response, nil
}

// readResponse converts the result of a fetch handler. It runs in a turn.
func (c *workerRequest) readResponse(value engine.Value) (*web.Response, error) {
	response, err := c.vm.web.ReadResponse(value)
	if err == nil && !response.Socket.IsUndefined() {
		err = c.connect(response)
	}
	return response, err
}

func clientScheme(r *http.Request) string {
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https"
	}
	return "http"
}

// setClientHeaders overwrites the client address headers, so that clients cannot forge them, and
// returns the request's scheme. Behind a trusted reverse proxy, RemoteAddr already holds the real
// client.
func setClientHeaders(r *http.Request) (scheme string) {
	address, _, _ := net.SplitHostPort(r.RemoteAddr)
	scheme = clientScheme(r)
	if address == "" { // the caller is a Go class
		return scheme
	}
	r.Header["Cf-Connecting-Ip"] = []string{address}
	r.Header["X-Forwarded-For"] = []string{address}
	r.Header["X-Real-Ip"] = []string{address}
	r.Header["X-Forwarded-Proto"] = []string{scheme}
	return scheme
}

// clientBodyOf buffers a short request body. It streams a body that is long or of unknown length.
func clientBodyOf(r *http.Request) (web.Body, error) {
	if r.ContentLength < 0 || r.ContentLength > maxBufferedBody {
		return web.Body{Stream: &sizedRequestBody{io.NopCloser(r.Body), r.ContentLength}}, nil
	}
	whole := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, whole); err != nil {
		return web.Body{}, fmt.Errorf("%w: %w", actor.ErrBody, err)
	}
	return web.Body{Bytes: whole}, nil
}

// sizedRequestBody is a streamed request body that keeps its length when it is passed to an object.
type sizedRequestBody struct {
	io.ReadCloser

	length int64 // -1 if unknown
}
