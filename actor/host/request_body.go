package host

import (
	"context"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/httpbody"
)

// streamedBody is a body that a handler reads while it arrives.
type streamedBody struct {
	act  *activation
	ctx  context.Context
	pump *httpbody.Pump
}

// Read lets other events run while it waits for data from the client.
func (b *streamedBody) Read(p []byte) (int, error) {
	n, more, err := b.pump.TryRead(p)
	if more == nil {
		return n, err
	}
	ev, err := b.act.yield(b.ctx, eventYielded)
	if err != nil {
		return 0, err
	}
	for more != nil {
		select {
		case <-more:
		case <-b.act.lifecycle.done:
			return 0, actor.ErrEnded
		}
		n, more, err = b.pump.TryRead(p)
	}
	if back := ev.reacquire(); back != nil {
		return 0, back
	}
	return n, err
}

// Close implements io.Closer. Unread data is discarded when the request ends.
func (b *streamedBody) Close() error { return nil }

// BodyOf returns a request's body in a form that can be read without holding the input gate. A
// buffered body is returned as bytes. Any other body is returned as a stream, which a single
// goroutine may read until the handler returns.
func BodyOf(r *http.Request) (whole []byte, stream io.ReadCloser, err error) {
	if streamed, ok := r.Body.(*streamedBody); ok {
		return nil, streamed.pump.Reader(), nil
	}
	if r.Body == http.NoBody {
		return nil, nil, nil
	}
	whole, err = io.ReadAll(r.Body)
	return whole, nil, err
}
