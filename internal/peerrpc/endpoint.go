package peerrpc

import (
	"bytes"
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
)

const (
	// readTimeout limits the arrival of a request, and how long the server keeps an idle connection.
	readTimeout     = 5 * time.Second
	responseTimeout = 20 * time.Second
	// forwardTimeout limits the wait for response headers after the request has been sent. An upload
	// is replicated only after it has arrived, so it gets a further second for each uploadRate bytes.
	forwardTimeout = 2 * time.Minute
	uploadRate     = 1 << 20
	maxBodyBytes   = 16 << 20 // of JSON
)

// A DialFunc connects to a node by name.
type DialFunc func(ctx context.Context, node string) (net.Conn, error)

// Endpoint is the client and the server of one node.
type Endpoint struct {
	dial     DialFunc
	poller   *http.Transport // keeps its connections open
	server   *http.Server
	incoming *listener
	mux      *http.ServeMux
}

// New returns an endpoint. It keeps the connection of a poll for the next one during idle, which must be
// below 5 s.
func New(dial DialFunc, idle time.Duration, log *slog.Logger) *Endpoint {
	e := &Endpoint{dial: dial, poller: dial.transport(), incoming: newListener(), mux: http.NewServeMux()}
	e.poller.DisableKeepAlives, e.poller.IdleConnTimeout = false, idle
	e.server = &http.Server{
		Handler: e.mux, ReadTimeout: readTimeout, WriteTimeout: responseTimeout,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	return e
}

// transport returns a transport that dials for each request, and therefore never repeats one.
func (dial DialFunc) transport() *http.Transport {
	return &http.Transport{
		DisableKeepAlives: true, DisableCompression: true, ExpectContinueTimeout: responseTimeout, ResponseHeaderTimeout: forwardTimeout,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			node, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return dial(ctx, node)
		},
	}
}

// Handle registers a handler under an [http.ServeMux] pattern.
func (e *Endpoint) Handle(pattern string, h http.Handler) { e.mux.Handle(pattern, h) }

// Accept takes over a connection from a peer.
func (e *Endpoint) Accept(conn net.Conn) { e.incoming.push(conn) }

// Serve handles requests until Shutdown. Register all handlers first.
func (e *Endpoint) Serve() error {
	if err := e.server.Serve(e.incoming); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve peer RPCs: %w", err)
	}
	return nil
}

// Shutdown waits for the incoming requests in flight, and aborts them when ctx is done.
func (e *Endpoint) Shutdown(ctx context.Context) error {
	e.poller.CloseIdleConnections()
	if err := e.server.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("wait for peer RPCs to finish: %w", err), e.server.Close())
	}
	return nil
}

// Request is an outgoing request.
type Request struct {
	Node, Method, Path string
	Header             http.Header // may be nil
	Body               any         // sent as JSON; may be nil
	// Poll marks a frequent request that changes nothing. It reuses a connection, and is repeated if that
	// turns out to be closed. A TLS handshake for each one can make a busy node miss its heartbeats.
	Poll bool
	// Dial, if set, replaces the endpoint's way to reach the node.
	Dial DialFunc
}

// StatusError is a response that reports a failure.
type StatusError struct {
	Status int
	Header http.Header
}

// Error implements error.
func (e *StatusError) Error() string { return fmt.Sprintf("status %d", e.Status) }

// Call sends a request. If into is not nil, it receives the decoded response. After an error other than a
// [*StatusError], the outcome is unknown.
func (e *Endpoint) Call(ctx context.Context, request Request, into any) error {
	if err := e.call(ctx, request, into); err != nil {
		return fmt.Errorf("request to node %s: %w", request.Node, err)
	}
	return nil
}

func (e *Endpoint) call(ctx context.Context, request Request, into any) (err error) {
	var body []byte
	if request.Body != nil {
		if body, err = json.Marshal(request.Body); err != nil {
			return err
		}
	}
	target := "http://" + net.JoinHostPort(request.Node, "0") + request.Path
	r, err := http.NewRequestWithContext(ctx, request.Method, target, bytes.NewReader(body))
	if err != nil {
		return err
	}
	maps.Copy(r.Header, request.Header)
	client := e.poller
	if request.Poll && request.Dial == nil {
		r.Header["Idempotency-Key"] = nil // lets net/http repeat a POST, and is not sent
	} else {
		if request.Dial == nil {
			request.Dial = e.dial
		}
		client = request.Dial.transport()
		defer client.CloseIdleConnections() // ends a dial that ctx has abandoned
	}
	resp, err := client.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		return &StatusError{resp.StatusCode, resp.Header}
	}
	if into == nil {
		return nil
	}
	return Decode(resp.Body, into)
}

// Forward sends the query and body of r to a path on node, without retrying. After an error the outcome is
// unknown.
func (e *Endpoint) Forward(r *http.Request, node, path string, header http.Header) (*http.Response, error) {
	out := &http.Request{
		Method: r.Method, Header: header, ContentLength: r.ContentLength,
		ProtoMajor: 1, ProtoMinor: 1, // net/http honors the Expect header only from this version on
		URL: &url.URL{Scheme: "http", Host: net.JoinHostPort(node, "0"), Path: path, RawQuery: r.URL.RawQuery},
	}
	if r.ContentLength != 0 {
		out.Body = io.NopCloser(r.Body)
		out.Header.Set("Expect", "100-continue") // send the body only once the peer starts reading it
	}
	client := e.dial.transport()
	client.ResponseHeaderTimeout += time.Duration(r.ContentLength/uploadRate) * time.Second
	return client.RoundTrip(out.WithContext(r.Context()))
}

// Decode reads a JSON body of up to 16 MiB.
func Decode(body io.Reader, into any) error {
	data, err := io.ReadAll(io.LimitReader(body, maxBodyBytes)) // a connection is reused only after the end of the body
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// Respond sends result as JSON, or status 204 if it is nil.
func Respond(w http.ResponseWriter, result any) {
	if result == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // fails only if the peer is gone
}
