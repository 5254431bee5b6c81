package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/peerrpc"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// requestTimeout limits the duration of one RPC, which may have to wait for a commit.
	requestTimeout = 5 * time.Second
	// pollIdleTimeout spans the interval at which the console polls.
	pollIdleTimeout = 4 * time.Second
)

// AdminRPC is the endpoint for admin requests between nodes. Its errors are those of package problem.
type AdminRPC struct{ *peerrpc.Endpoint }

// NewRPC returns an endpoint. dial connects to a node by name, with link.ProtocolAdmin.
func NewRPC(dial peerrpc.DialFunc, log *slog.Logger) *AdminRPC {
	return &AdminRPC{peerrpc.New(dial, pollIdleTimeout, log)}
}

// Forward sends the query and body of r to a path on node, without retrying. The handler gets the
// object from [TargetOf].
func (l *AdminRPC) Forward(r *http.Request, node, path string, target record.Target) (*http.Response, error) {
	resp, err := l.Endpoint.Forward(r, node, path, targetHeader(target))
	if err != nil {
		return nil, fmt.Errorf("%w: connection to node %s failed: %w", actor.ErrOutcomeUnknown, node, err)
	}
	return resp, nil
}

// HandlePoll registers a handler for requests sent by Poll. Its result is sent as JSON.
func (l *AdminRPC) HandlePoll(path string, do func(r *http.Request) (any, error)) {
	l.Handle("GET "+path, jsonHandler(do))
}

// Poll gets a path from node, and decodes the JSON response. See [peerrpc.Request.Poll].
func (l *AdminRPC) Poll(ctx context.Context, node, path string, into any) error {
	return outcome(node, l.Call(ctx, peerrpc.Request{Node: node, Method: http.MethodGet, Path: path, Poll: true}, into))
}

// call sends a request to node. If into is not nil, it receives the decoded JSON response.
func (l *AdminRPC) call(ctx context.Context, node, method, path string, header http.Header, into any) error {
	return outcome(node, l.Call(ctx, peerrpc.Request{Node: node, Method: method, Path: path, Header: header}, into))
}

// outcome returns the error that the peer has reported. Any other failure is an unknown outcome.
func outcome(node string, err error) error {
	if err == nil {
		return nil
	}
	if status, ok := errors.AsType[*peerrpc.StatusError](err); ok {
		if reported := problem.FromHeader(status.Header); reported != nil {
			return fmt.Errorf("transport: node %s: %w", node, reported)
		}
	}
	return fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, err)
}

// jsonHandler responds with the result or the error of do.
func jsonHandler(do func(r *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		response, err := do(r)
		if err != nil {
			problem.SetHeader(w.Header(), err)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		peerrpc.Respond(w, response)
	}
}
