package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/httpbody"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// typicalHeadBytes is the initial capacity for encoding a request or response.
const typicalHeadBytes = 256

// outboundRequest is one attempt to run a request on a peer.
type outboundRequest struct {
	stream

	link *outboundLink

	bodyErr atomic.Pointer[error] // why the client's body could not be read

	// Guarded by stream.mu. At most one is set, and only once.
	response *wire.Response
	failure  *wire.Error
}

// forward sends a request once and copies the response to w. Once the request is queued on the
// link, only an explicit rejection from the peer proves that the request did not run. forward calls
// responded when the object's response begins.
func (l *outboundLink) forward(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID,
	responded func(),
) error {
	ctx := r.Context()
	message, whole, err := l.encodeRequest(w, r, target, socket)
	if err != nil {
		return err // a failed read also cancels ctx, but the client may still be waiting for a response
	}
	if ctx.Err() != nil { // the owner may have changed while the body arrived
		return unreachableError(ctx, l.node, context.Cause(ctx))
	}
	out := &outboundRequest{link: l, stream: stream{
		id: wire.StreamID{Object: target.ID}, readable: make(chan struct{}, 1), receiveWindow: windowBytes,
		budget: l.client.budget, kind: membudget.Responses, client: requestmeta.ClientIP(ctx),
		onEvict: func() { _ = http.NewResponseController(w).SetWriteDeadline(time.Now()) }, // interrupts copyResponse
	}}
	if err := l.add(out); err != nil {
		return unreachableError(ctx, l.node, err)
	}
	defer out.finish()
	if len(message) > smallBytes { // send may have to wait
		defer context.AfterFunc(ctx, func() { out.stopSending(context.Cause(ctx)) })()
	}
	l.sent()
	if err := out.send(message); err != nil {
		return unreachableError(ctx, l.node, err)
	}
	if !whole {
		l.client.tasks.Go(func() { out.sendBody(r) })
	}
	response, err := out.awaitResponse(ctx)
	if err != nil {
		return err
	}
	responded()
	out.copyResponse(ctx, w, response)
	return nil
}

// encodeRequest returns the message that opens the stream. It includes a small body, and whole
// reports whether it does.
func (l *outboundLink) encodeRequest(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID,
) (message []byte, whole bool, err error) {
	request := wire.Request{
		Class: target.Class, Name: target.Name, Socket: socket,
		Method: cmp.Or(r.Method, http.MethodGet), Host: r.Host, RemoteAddr: r.RemoteAddr,
		Path: cmp.Or(r.URL.Path, "/"), RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery, ForceQuery: r.URL.ForceQuery,
		Trailer: announcedTrailer(r),
	}
	request.Position, _ = callorder.PositionOf(r.Context())
	if request.Header, err = withIdentity(r.Header, actor.IdentityOf(r.Context())); err != nil {
		return nil, false, err
	}
	request.Header = withTrace(request.Header, tracing.SpanOf(r.Context()))
	if r.Body != nil && r.Body != http.NoBody {
		request.ContentLength = max(r.ContentLength, -1)
	}
	if whole = request.ContentLength >= 0 && request.ContentLength <= smallBytes; whole {
		request.Body.State = wire.BodyComplete
	}
	if whole && request.ContentLength > 0 {
		if request.Body.Data, err = httpbody.Read(l.client.budget, w, r); err != nil {
			return nil, false, err
		}
	}
	message = wire.AppendRequest(make([]byte, 0, typicalHeadBytes+len(request.Body.Data)), &request)
	if len(message) > maxHeaderBytes {
		return nil, false, fmt.Errorf("%w: %w", actor.ErrRejected, errHeadersTooLarge)
	}
	return message, whole, nil
}

// announcedTrailer returns the trailer of r as it is before the body has ended.
func announcedTrailer(r *http.Request) http.Header {
	if replay, ok := r.Body.(*replayReader); ok {
		return replay.body.announced // an earlier attempt may be reading the body, which writes r.Trailer
	}
	return r.Trailer
}

// sendBody streams the body of r. It reads nothing until the owner has opened the window, so an
// attempt that is rejected early leaves the body intact for a retry.
func (out *outboundRequest) sendBody(r *http.Request) {
	var buf []byte
	for left := r.ContentLength; ; {
		room, err := out.reserve(segmentBytes)
		if err != nil {
			return
		}
		if buf == nil {
			buf = make([]byte, segmentBytes)
		}
		limit := room
		if left > 0 {
			limit = int(min(left, int64(room)))
		}
		n, err := r.Body.Read(buf[:limit])
		out.unreserve(room - n)
		left -= int64(n)
		segment := wire.Segment{Data: buf[:n]}
		switch {
		case errors.Is(err, io.EOF) && left < 0: // only a body of unknown length has a trailer
			segment = lastSegment(buf[:n], r.Trailer)
		case left == 0:
			segment.State = wire.BodyComplete
		case err != nil:
			out.bodyErr.Store(&err)
			segment.State = wire.BodyFailed
		}
		if out.sendSegment(segment) != nil || segment.State != wire.BodyOpen {
			return
		}
	}
}

// handle processes a message from the owner.
func (out *outboundRequest) handle(message []byte) error {
	switch message[0] {
	case wire.KindResponse:
		response, err := wire.DecodeResponse(message[1:])
		if err != nil {
			return err
		}
		return out.begin(&response, nil, response.Body)
	case wire.KindError:
		failure, err := wire.DecodeError(message[1:])
		if err != nil {
			return err
		}
		return out.begin(nil, &failure, wire.Segment{State: wire.BodyComplete})
	default:
		return out.stream.handle(message)
	}
}

func (out *outboundRequest) begin(response *wire.Response, failure *wire.Error, first wire.Segment) error {
	out.mu.Lock()
	defer out.mu.Unlock()
	if out.response != nil || out.failure != nil {
		return fmt.Errorf("%w: two responses to one request", wire.ErrProtocol)
	}
	out.response, out.failure = response, failure
	return out.deliverLocked(first)
}

// awaitResponse returns the object's response, or the outcome of a request that got none.
func (out *outboundRequest) awaitResponse(ctx context.Context) (*wire.Response, error) {
	for {
		out.mu.Lock()
		response, failure, err := out.response, out.failure, out.err
		if out.incoming.State != wire.BodyOpen {
			err = errResponseAborted
		}
		out.mu.Unlock()
		switch {
		case response != nil:
			return response, nil
		case failure != nil:
			return nil, out.peerError(failure)
		case err == nil && ctx.Err() != nil:
			err = context.Cause(ctx)
		}
		if err != nil {
			// The cause is not wrapped, because it could pass for a rejection.
			return nil, unlessCanceled(ctx, fmt.Errorf("%w: node %s did not respond: %s", actor.ErrOutcomeUnknown, out.link.node, err.Error()))
		}
		_ = out.awaitReadable(ctx.Done(), time.Time{}) // the next iteration checks ctx
	}
}

// peerError decodes an error. It returns a rejectedError if another node may accept the request.
func (out *outboundRequest) peerError(failure *wire.Error) error {
	err := fmt.Errorf("transport: node %s: %w", out.link.node, cmp.Or(problem.FromHeader(failure.Header), actor.ErrOutcomeUnknown))
	switch bodyErr := out.bodyErr.Load(); {
	case bodyErr != nil && errors.Is(err, actor.ErrBody):
		return fmt.Errorf("%w: %w", err, *bodyErr) // the owner does not know why the body failed
	case errors.Is(err, actor.ErrNotOwner) || errors.Is(err, actor.ErrClosing):
		return &rejectedError{cause: err, hint: failure.Hint}
	}
	return err
}

// copyResponse streams the response to w. If the body fails, it aborts the client's connection.
func (out *outboundRequest) copyResponse(ctx context.Context, w http.ResponseWriter, response *wire.Response) {
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.Status)
	if response.Status == http.StatusSwitchingProtocols {
		return
	}
	flusher, _ := w.(http.Flusher)
	for {
		if flusher != nil && !out.buffered() {
			flusher.Flush()
		}
		segment, err := out.receive(ctx.Done())
		if len(segment.Data) > 0 {
			if _, err := w.Write(segment.Data); err != nil {
				return // the client is gone
			}
		}
		switch {
		case err != nil:
			panic(http.ErrAbortHandler)
		case segment.State == wire.BodyFailed:
			if flusher != nil {
				flusher.Flush()
			}
			panic(http.ErrAbortHandler)
		case segment.State == wire.BodyComplete:
			maps.Copy(w.Header(), segment.Trailer)
			return
		}
		out.release(len(segment.Data))
	}
}

// finish closes the stream, and cancels the request if the owner may still be working on it.
func (out *outboundRequest) finish() {
	if ended := out.close(); !ended {
		out.conn.Send(out.id, []byte{wire.KindCancel})
	}
	out.link.remove(out)
}
