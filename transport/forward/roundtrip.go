package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
)

// roundTrip is one request and its response on a peerConn.
type roundTrip struct {
	conn    *peerConn
	out     *requestEncoder
	senders *sync.WaitGroup
	unwatch func() bool // stops watching the request's context

	sender   *bodySender // nil unless the body is being streamed
	sent     bool        // the first write held the whole request
	response *http.Response
	body     *eofTracker // the response body
}

func (e *roundTrip) send(call []byte, whole bool) (*http.Response, error) {
	e.sent = whole
	e.conn.liveness.sent()
	if _, err := e.conn.Conn.Write(call); err != nil {
		return nil, err
	}
	if !whole && !e.out.expectContinue {
		e.sendBody()
	}
	e.conn.limit = maxHeaderBytes
	for {
		resp, err := http.ReadResponse(e.conn.reader, e.out.request)
		if err != nil {
			return nil, err
		}
		if resp.StatusCode >= http.StatusOK {
			e.conn.limit = math.MaxInt64
			e.body = &eofTracker{ReadCloser: resp.Body, ended: resp.Body == http.NoBody}
			e.response, resp.Body = resp, e.body
			return resp, nil
		}
		if resp.StatusCode == http.StatusContinue && !e.sent && e.sender == nil {
			e.sendBody()
		}
	}
}

func (e *roundTrip) sendBody() {
	e.sender = &bodySender{conn: e.conn, out: e.out, done: make(chan struct{})}
	e.senders.Go(e.sender.run)
}

// finish reports whether the connection can be reused: both bodies are complete, and the peer keeps
// the connection open.
func (e *roundTrip) finish() bool {
	if !e.unwatch() || e.response == nil || e.response.Close || !e.body.ended || !e.conn.clean() {
		return false
	}
	return e.sent || e.sender.succeeded()
}

// unknown returns the error for a request that may have been sent but got no response.
func (e *roundTrip) unknown(ctx context.Context, node string, err error) error {
	switch {
	case errors.Is(context.Cause(ctx), errOwnerChanged):
		return fmt.Errorf("%w: node %s did not respond: %w", actor.ErrOutcomeUnknown, node, errOwnerChanged)
	case ctx.Err() != nil:
		return actor.ErrCallerLeft
	}
	return fmt.Errorf("%w: connection to node %s failed: %w", actor.ErrOutcomeUnknown, node, err)
}

type eofTracker struct {
	io.ReadCloser
	ended bool
}

// Read implements io.Reader.
func (b *eofTracker) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.ended = b.ended || errors.Is(err, io.EOF)
	return n, err
}

// bodySender streams a large request body on its own goroutine. A write error does not fail the
// request, because the owner may respond without reading the body.
type bodySender struct {
	conn *peerConn
	out  *requestEncoder
	done chan struct{}

	err error // valid after done is closed
}

func (s *bodySender) run() {
	defer close(s.done)
	if s.out.length < 0 {
		s.err = s.sendChunked()
	} else {
		s.err = s.sendFixed()
	}
	if _, ok := errors.AsType[*bodyReadError](s.err); ok {
		s.conn.interrupt() // otherwise the owner would keep waiting for the rest of the body
	}
}

// succeeded reports whether the whole body has been sent. It does not wait, because the sender may
// be blocked on a slow client.
func (s *bodySender) succeeded() bool {
	if s == nil {
		return false
	}
	select {
	case <-s.done:
		return s.err == nil
	default:
		return false
	}
}

// bodyReadError is an error from reading the client's body, as opposed to writing to the peer.
type bodyReadError struct{ cause error }

func (e *bodyReadError) Error() string { return fmt.Sprintf("transport: read the body: %v", e.cause) }

func (e *bodyReadError) Unwrap() error { return e.cause }

func (s *bodySender) sendFixed() error {
	buf := make([]byte, min(copyBytes, s.out.length))
	for left := s.out.length; left > 0; {
		n, err := s.out.request.Body.Read(buf[:min(left, int64(len(buf)))])
		if n > 0 {
			if _, err := s.conn.Conn.Write(buf[:n]); err != nil {
				return err
			}
			left -= int64(n)
		}
		if err != nil && left > 0 {
			return &bodyReadError{fmt.Errorf("%d bytes missing: %w", left, err)}
		}
	}
	return nil
}

// chunkRoom is the space reserved before a chunk for its length line.
const chunkRoom = 8

func (s *bodySender) sendChunked() error {
	buf := make([]byte, chunkRoom+copyBytes+2)
	for {
		n, err := s.out.request.Body.Read(buf[chunkRoom : chunkRoom+copyBytes])
		if n > 0 {
			if _, err := s.conn.Conn.Write(frameChunk(buf, n)); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return &bodyReadError{err}
		}
	}
	end := append(buf[:0], "0\r\n"...)
	for key, values := range s.out.request.Trailer {
		key = http.CanonicalHeaderKey(key)
		for _, value := range values {
			if isToken(key) && isText(value) {
				end = appendField(end, key, value)
			}
		}
	}
	_, err := s.conn.Conn.Write(append(end, "\r\n"...))
	return err
}

// frameChunk adds HTTP chunk framing around the n bytes of data at buf[chunkRoom:].
func frameChunk(buf []byte, n int) []byte {
	head := strconv.AppendInt(make([]byte, 0, chunkRoom), int64(n), 16)
	head = append(head, "\r\n"...)
	begin := chunkRoom - len(head)
	copy(buf[begin:], head)
	copy(buf[chunkRoom+n:], "\r\n")
	return buf[begin : chunkRoom+n+2]
}
