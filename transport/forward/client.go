package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const copyBytes = 32 << 10

// Client forwards requests to peers.
type Client struct {
	pool    connPool
	buffers sync.Pool       // *[]byte for encoding requests
	senders sync.WaitGroup  // tracks the goroutines that send bodies and liveness probes
	ctx     context.Context // for probes; canceled by Close
	stop    context.CancelFunc
}

// NewClient returns a client that dials nodes by name.
func NewClient(dial func(ctx context.Context, node string) (net.Conn, error)) *Client {
	ctx, stop := context.WithCancel(context.Background())
	return &Client{
		pool:    connPool{dial: dial, idle: make(map[string][]*peerConn), liveness: make(map[string]*peerLiveness)},
		buffers: sync.Pool{New: func() any { return new(make([]byte, 0, singleWriteBytes)) }},
		ctx:     ctx, stop: stop,
	}
}

// Close closes all connections. No request may be in flight.
func (p *Client) Close() {
	p.stop()
	p.pool.close()
	p.senders.Wait()
}

// rejectedError means that a request certainly did not run and can be retried.
type rejectedError struct {
	cause error
	hint  link.OwnerHint // the owner according to the peer; may be zero
}

func (r *rejectedError) Error() string { return r.cause.Error() }

func (r *rejectedError) Unwrap() error { return r.cause }

// forward sends a request to node once and copies the response to w. Once any part of the request
// has been sent, only an explicit rejection from the node proves that the request did not run.
// forward calls responded when the object's response begins.
func (p *Client) forward(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID,
	node string, responded func(),
) error {
	ctx := r.Context()
	out := newRequestEncoder(r, target, socket)
	buf := p.buffers.Get().(*[]byte) //nolint:errcheck // the pool holds only this type
	defer p.buffers.Put(buf)
	call, whole, err := out.encode((*buf)[:0])
	*buf = call
	if err != nil {
		return unlessCanceled(ctx, err)
	}
	conn, err := p.pool.get(ctx, node)
	if err != nil {
		return unreachableError(ctx, node, err)
	}
	e := &roundTrip{conn: conn, out: &out, senders: &p.senders}
	e.unwatch = context.AfterFunc(ctx, conn.interrupt)
	defer func() {
		if e.finish() {
			p.pool.put(conn)
		} else {
			conn.drop()
		}
	}()
	resp, err := e.send(call, whole) //nolint:bodyclose // Close would wait for the rest; finish handles the connection
	if err != nil {
		return e.unknown(ctx, node, err)
	}
	if err := problem.FromHeader(resp.Header); err != nil {
		return asRejection(fmt.Errorf("transport: node %s: %w", node, err), resp.Header)
	}
	responded()
	return copyResponse(w, resp)
}

func unreachableError(ctx context.Context, node string, err error) error {
	return unlessCanceled(ctx, &rejectedError{cause: fmt.Errorf("%w: node %s is unreachable: %w", actor.ErrNotOwner, node, err)})
}

// unlessCanceled returns err, or actor.ErrCallerLeft if the client has disconnected.
func unlessCanceled(ctx context.Context, err error) error {
	if ctx.Err() != nil && !errors.Is(context.Cause(ctx), errOwnerChanged) {
		return actor.ErrCallerLeft
	}
	return err
}

// asRejection wraps a peer's error in a rejectedError if another node may accept the request.
func asRejection(err error, h http.Header) error {
	if !errors.Is(err, actor.ErrNotOwner) && !errors.Is(err, actor.ErrClosing) {
		return err
	}
	hint, _ := parseHint(h.Get(headerOwner))
	return &rejectedError{cause: err, hint: hint}
}

// copyResponse streams the owner's response to w. A read error aborts the client's connection.
func copyResponse(w http.ResponseWriter, resp *http.Response) error {
	h := w.Header()
	maps.Copy(h, resp.Header)
	h.Del("Connection") // hop-by-hop
	if h.Get(headerSwitch) != "" {
		h.Del(headerSwitch)
		w.WriteHeader(http.StatusSwitchingProtocols)
		return nil
	}
	for key := range resp.Trailer {
		h.Add("Trailer", key)
	}
	w.WriteHeader(resp.StatusCode)
	flusher, _ := w.(http.Flusher)
	buf := make([]byte, min(copyBytes, max(resp.ContentLength, 512)))
	if resp.ContentLength < 0 {
		buf = make([]byte, copyBytes)
	}
	for {
		n, err := resp.Body.Read(buf)
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				return nil //nolint:nilerr // the client is gone
			}
			if resp.ContentLength < 0 && flusher != nil {
				flusher.Flush()
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			panic(http.ErrAbortHandler)
		}
	}
	maps.Copy(h, resp.Trailer)
	return nil
}
