package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

var errBodyFailed = fmt.Errorf("transport: the gateway could not read the body: %w", io.ErrUnexpectedEOF)

// inboundRequest is a forwarded request at its owner. It is also the request's http.ResponseWriter.
type inboundRequest struct {
	stream

	// Immutable.
	link    *inboundLink
	request *http.Request
	target  record.Target
	socket  actor.SocketID
	ordered bool // an object or a Worker is the caller
	cancel  context.CancelFunc

	// Owned by serve.
	header   http.Header
	status   int
	declared []string // the values of the Trailer header
	head     []byte   // the encoded status and headers, until they are sent
	pending  []byte   // body data that has its share of the window and was not sent yet
}

func newInboundRequest(l *inboundLink, id wire.StreamID, request *wire.Request) *inboundRequest {
	ctx, cancel := context.WithCancel(context.Background())
	in := &inboundRequest{
		link: l, target: record.Target{Class: request.Class, ID: id.Object, Name: request.Name}, socket: request.Socket,
		ordered: request.Position != callorder.Position{}, cancel: cancel, header: make(http.Header),
		stream: stream{
			conn: l.conn, id: id, budget: l.server.cfg.Budget, kind: membudget.Bodies, onEvict: func() {},
			incoming: request.Body, sendWindow: windowBytes,
		},
	}
	if position := request.Position; in.ordered {
		ctx = callorder.WithPosition(ctx, func() callorder.Position { return position })
	} else if from := connlimit.ParseAddress(request.RemoteAddr); from.IsValid() {
		in.client = connlimit.ClientAddress(from)
		ctx = requestmeta.WithClientIP(ctx, in.client)
	}
	r := http.Request{
		Method: request.Method, Host: request.Host, RemoteAddr: request.RemoteAddr, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		URL:    &url.URL{Path: request.Path, RawPath: request.RawPath, RawQuery: request.RawQuery, ForceQuery: request.ForceQuery},
		Header: request.Header, Trailer: request.Trailer, ContentLength: request.ContentLength, Body: http.NoBody,
	}
	r.RequestURI = r.URL.RequestURI()
	if r.Header == nil {
		r.Header = make(http.Header)
	}
	if r.ContentLength != 0 {
		in.readable = make(chan struct{}, 1)
		r.Body = &inboundBody{stream: &in.stream, trailer: r.Trailer}
	}
	in.request = r.WithContext(ctx)
	return in
}

// abort tells the runtime that the caller has left.
func (in *inboundRequest) abort(cause error) {
	in.cancel()
	in.fail(cause)
}

// serve runs the request and sends exactly one message that ends the stream.
func (in *inboundRequest) serve() {
	defer in.link.remove(in)
	defer in.cancel()
	defer in.close()
	err := in.dispatch()
	switch {
	case err == nil:
		in.WriteHeader(http.StatusOK)
		if in.flush(lastSegment(in.pending, in.trailer())) == nil {
			return
		}
	case in.status == 0 && !errors.Is(err, actor.ErrCallerLeft) && !errors.Is(err, http.ErrAbortHandler):
		in.conn.Send(in.id, in.link.server.errorMessage(in.target.ID, err))
		return
	}
	in.conn.Send(in.id, wire.AppendSegment(nil, wire.Segment{State: wire.BodyFailed}))
}

// dispatch runs the request. It returns http.ErrAbortHandler after a panic.
func (in *inboundRequest) dispatch() (err error) {
	cfg := &in.link.server.cfg
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if err = http.ErrAbortHandler; p != err { //nolint:errorlint // as net/http compares it
			cfg.Log.Error("panic in forwarded request", "panic", p, "stack", string(debug.Stack()))
		}
	}()
	if _, err := cfg.Local.IDsFrom(in.target.Class).Parse(in.target.ID.String()); err != nil {
		return err
	}
	request, err := takeIdentity(takeTrace(in.request, cfg.Tracer))
	if err != nil {
		return err
	}
	if cfg.Admission != nil && !in.ordered && !requestmeta.IsDelivery(request) {
		span := tracing.SpanOf(request.Context())
		arrived := span.Now()
		slot, err := cfg.Admission.Acquire(in.request.Context(), in.client)
		span.Waited(tracing.AdmissionWait, arrived)
		if err != nil {
			return err
		}
		defer slot.Release()
	}
	return cfg.Local.Dispatch(in, request, in.target, in.socket)
}

// Header implements http.ResponseWriter.
func (in *inboundRequest) Header() http.Header { return in.header }

// WriteHeader implements http.ResponseWriter. It ignores informational statuses other than 101.
func (in *inboundRequest) WriteHeader(status int) {
	if in.status != 0 || status < http.StatusOK && status != http.StatusSwitchingProtocols {
		return
	}
	in.status, in.declared = status, in.header["Trailer"]
	in.head = wire.AppendResponse(make([]byte, 0, typicalHeadBytes), status, in.header)
	if len(in.head) > maxHeaderBytes {
		in.link.server.cfg.Log.Warn("response cannot be forwarded", "class", in.target.Class, "error", errHeadersTooLarge)
		in.stopSending(errHeadersTooLarge)
	}
}

// Write implements http.ResponseWriter. It blocks while the gateway's window is full.
func (in *inboundRequest) Write(p []byte) (written int, err error) {
	in.WriteHeader(http.StatusOK)
	for written < len(p) {
		n, err := in.reserve(min(len(p)-written, segmentBytes-len(in.pending)))
		if err != nil {
			return written, err
		}
		in.pending = append(in.pending, p[written:written+n]...)
		written += n
		if written < len(p) || len(in.pending) == segmentBytes {
			if err := in.FlushError(); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

// Flush implements http.Flusher. The next Write reports any error.
func (in *inboundRequest) Flush() { _ = in.FlushError() }

// FlushError sends what was written so far.
func (in *inboundRequest) FlushError() error {
	in.WriteHeader(http.StatusOK)
	if in.head == nil && len(in.pending) == 0 {
		return nil
	}
	return in.flush(wire.Segment{Data: in.pending})
}

// flush sends a segment that holds the pending data, after the headers if those were not sent yet.
func (in *inboundRequest) flush(segment wire.Segment) error {
	head := in.head
	in.head, in.pending = nil, in.pending[:0]
	if head != nil {
		return in.send(wire.AppendFirstSegment(head, segment))
	}
	return in.sendSegment(segment)
}

// trailer returns the header fields that are trailers by the rules of http.ResponseWriter.
func (in *inboundRequest) trailer() (trailer http.Header) {
	for name, values := range in.header {
		if strings.HasPrefix(name, http.TrailerPrefix) || httpguts.HeaderValuesContainsToken(in.declared, name) {
			if trailer == nil {
				trailer = make(http.Header)
			}
			trailer[name] = values
		}
	}
	return trailer
}

// SetReadDeadline supports http.ResponseController.
func (in *inboundRequest) SetReadDeadline(t time.Time) error {
	in.setReadDeadline(t)
	return nil
}

// SetWriteDeadline supports http.ResponseController. It accepts only a deadline that has passed, which
// fails the current and all later writes. The gateway enforces the timeouts for slow clients.
func (in *inboundRequest) SetWriteDeadline(t time.Time) error {
	if t.IsZero() || t.After(time.Now()) {
		return http.ErrNotSupported
	}
	in.stopSending(os.ErrDeadlineExceeded)
	return nil
}

// inboundBody is the body of a forwarded request. Its first Read lets the gateway start sending.
type inboundBody struct {
	stream  *stream
	trailer http.Header // filled at the end of the body; nil if none was announced

	started bool
	current wire.Segment // its Data is the part that was not read yet
}

// Read implements io.Reader.
func (b *inboundBody) Read(p []byte) (n int, err error) {
	if !b.started {
		b.started = true
		b.stream.grant(windowBytes)
	}
	if len(b.current.Data) == 0 && b.current.State == wire.BodyOpen {
		if b.current, err = b.stream.receive(nil); err != nil {
			return 0, err
		}
	}
	n = copy(p, b.current.Data)
	b.current.Data = b.current.Data[n:]
	b.stream.release(n)
	switch {
	case len(b.current.Data) > 0 || b.current.State == wire.BodyOpen:
		return n, nil
	case b.current.State == wire.BodyFailed:
		return n, errBodyFailed
	}
	if b.trailer != nil {
		maps.Copy(b.trailer, b.current.Trailer)
	}
	return n, io.EOF
}

// Close implements io.Closer. The stream is closed when the request ends.
func (b *inboundBody) Close() error { return nil }
