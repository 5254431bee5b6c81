package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// requestTimeout limits the duration of one RPC, which may have to wait for a commit.
	requestTimeout  = 5 * time.Second
	responseTimeout = 20 * time.Second
	// forwardTimeout limits the wait for response headers after the request has been sent. An upload
	// is replicated only after it has arrived, so it gets a further second for each uploadRate bytes.
	forwardTimeout   = 2 * time.Minute
	uploadRate       = 1 << 20
	maxResponseBytes = 16 << 20
	// pollIdleTimeout is below requestTimeout, after which the server closes an idle connection.
	pollIdleTimeout = 4 * time.Second
)

// AdminRPC is the HTTP client and server for admin requests between nodes. Most admin requests
// are rare, so each one uses a new connection. The exception is Poll.
type AdminRPC struct {
	client   *http.Transport
	poller   *http.Transport // keeps its connections open
	server   *http.Server
	incoming *link.Listener
	mux      *http.ServeMux
}

// NewRPC returns an endpoint. dial connects to a node by name, with link.ProtocolAdmin.
func NewRPC(dial func(ctx context.Context, node string) (net.Conn, error), log *slog.Logger) *AdminRPC {
	l := &AdminRPC{incoming: link.NewListener(), mux: http.NewServeMux()}
	l.client = &http.Transport{
		DisableKeepAlives: true, ExpectContinueTimeout: responseTimeout, ResponseHeaderTimeout: forwardTimeout,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			node, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return dial(ctx, node)
		},
	}
	l.poller = &http.Transport{DialContext: l.client.DialContext, IdleConnTimeout: pollIdleTimeout}
	l.server = &http.Server{
		Handler: l.mux, ReadTimeout: requestTimeout, WriteTimeout: responseTimeout,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	return l
}

// Accept takes over a connection from a peer.
func (l *AdminRPC) Accept(conn net.Conn) { l.incoming.Push(conn) }

// Serve handles requests until Shutdown. Register all handlers first.
func (l *AdminRPC) Serve() error {
	if err := l.server.Serve(l.incoming); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("transport: serve peer RPCs: %w", err)
	}
	return nil
}

// Shutdown waits for the requests in flight, and aborts them when ctx is done.
func (l *AdminRPC) Shutdown(ctx context.Context) error {
	l.poller.CloseIdleConnections()
	if err := l.server.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("transport: wait for peer RPCs to finish: %w", err), l.server.Close())
	}
	return nil
}

// Handle registers a handler for requests sent by Forward.
func (l *AdminRPC) Handle(pattern string, h http.Handler) { l.mux.Handle(pattern, h) }

// Forward sends the query and body of r to a path on node, without retrying. The handler gets the
// object from [TargetOf].
func (l *AdminRPC) Forward(r *http.Request, node, path string, target record.Target) (*http.Response, error) {
	out := &http.Request{
		Method: r.Method, Header: targetHeader(target), ContentLength: r.ContentLength,
		ProtoMajor: 1, ProtoMinor: 1, // net/http honors the Expect header only from this version on
		URL: &url.URL{Scheme: "http", Host: net.JoinHostPort(node, "0"), Path: path, RawQuery: r.URL.RawQuery},
	}
	if r.ContentLength != 0 {
		out.Body = io.NopCloser(r.Body)
		out.Header.Set("Expect", "100-continue") // send the body only once the peer starts reading it
	}
	client := l.client.Clone() // it keeps no connections
	client.ResponseHeaderTimeout += time.Duration(r.ContentLength/uploadRate) * time.Second
	resp, err := client.RoundTrip(out.WithContext(r.Context()))
	if err != nil {
		return nil, fmt.Errorf("%w: connection to node %s failed: %w", actor.ErrOutcomeUnknown, node, err)
	}
	return resp, nil
}

// HandlePoll registers a handler for requests sent by Poll. Its result is sent as JSON.
func (l *AdminRPC) HandlePoll(path string, do func(r *http.Request) (any, error)) {
	l.mux.Handle("GET "+path, jsonHandler(do))
}

// Poll gets a path from node, and decodes the JSON response. It is for frequent requests that change
// nothing: it reuses connections, and repeats the request if a reused connection turns out to be closed.
func (l *AdminRPC) Poll(ctx context.Context, node, path string, into any) error {
	return roundTrip(ctx, l.poller, node, http.MethodGet, path, nil, into)
}

// call sends a request to node. If into is not nil, it receives the decoded JSON response.
func (l *AdminRPC) call(ctx context.Context, node, method, path string, header http.Header, into any) error {
	return roundTrip(ctx, l.client, node, method, path, header, into)
}

func roundTrip(ctx context.Context, client *http.Transport, node, method, path string, header http.Header, into any) error {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+net.JoinHostPort(node, "0")+path, http.NoBody)
	if err != nil {
		return fmt.Errorf("transport: create request to node %q for %s: %w", node, path, err)
	}
	maps.Copy(r.Header, header)
	resp, err := client.RoundTrip(r)
	if err != nil {
		return fmt.Errorf("%w: connection to node %s failed: %w", actor.ErrOutcomeUnknown, node, err)
	}
	defer resp.Body.Close()
	if err := problem.FromHeader(resp.Header); err != nil {
		return fmt.Errorf("transport: node %s: %w", node, err)
	}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		return fmt.Errorf("%w: node %s returned status %d", actor.ErrOutcomeUnknown, node, resp.StatusCode)
	}
	if into == nil {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes)) // a connection is reused only after the end of the body
	if err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return fmt.Errorf("%w: transport: read response from node %s for %s: %w", actor.ErrOutcomeUnknown, node, path, err)
	}
	return nil
}

// jsonHandler responds with the result of do, or with 204 if the result is nil.
func jsonHandler(do func(r *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		response, err := do(r)
		if err != nil {
			problem.SetHeader(w.Header(), err)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if response == nil {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(response) // fails only if the peer is gone
	}
}
