package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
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

// send writes the request and reads the response headers.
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

// eofTracker records whether a body was read to EOF.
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
