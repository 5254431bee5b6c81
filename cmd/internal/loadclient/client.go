package loadclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	connectTimeout        = 2 * time.Second
	requestsPerConnection = 50 // reconnecting lets a load balancer pick another node
	maxResponseBytes      = 16 << 20
	idleTimeout           = 90 * time.Second
)

// OutcomeKind classifies the outcome of a request.
type OutcomeKind int

// The kinds of outcome.
const (
	Succeeded  OutcomeKind = iota
	Rejected               // certainly not applied
	Unknown                // may have been applied
	Unexpected             // any other error status; the request may have been applied
)

// Outcome is the result of a request.
type Outcome struct {
	Kind   OutcomeKind
	Status int    // 0 if there was no response
	Code   string // the runtime's error code, if any
	Cause  string // description of the failure
	Body   []byte
}

// Client sends requests to one public listener over a single connection. It is not safe for
// concurrent use.
type Client struct {
	url      string
	timeout  time.Duration
	http     *http.Client
	requests int
}

// NewClient returns a client for a base URL. timeout applies to each request.
func NewClient(url string, timeout time.Duration) *Client {
	dialer := &net.Dialer{Timeout: min(connectTimeout, timeout)}
	return &Client{url: url, timeout: timeout, http: &http.Client{
		Transport: &http.Transport{DialContext: dialer.DialContext, MaxConnsPerHost: 1, IdleConnTimeout: idleTimeout},
	}}
}

// Close closes the connection.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Do sends a request and returns its outcome.
func (c *Client) Do(ctx context.Context, method, path, body string) Outcome {
	return c.DoWith(ctx, nil, method, path, body)
}

// DoWith is like Do, with additional headers.
func (c *Client) DoWith(ctx context.Context, header http.Header, method, path, body string) Outcome {
	if c.requests++; c.requests%requestsPerConnection == 0 {
		c.http.CloseIdleConnections()
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var sent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, method, c.url+path, strings.NewReader(body))
	if err != nil {
		return Outcome{Kind: Unexpected, Cause: err.Error()}
	}
	maps.Copy(request.Header, header)
	response, err := c.http.Do(request)
	if err != nil {
		return c.classifyError(err, sent.Load())
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return c.classifyError(err, true)
	}
	return classifyResponse(response, data)
}

// classifyError classifies a request that got no response. The request counts as rejected only if
// nothing was sent.
func (c *Client) classifyError(err error, sent bool) Outcome {
	var network *net.OpError
	switch {
	case !sent, errors.As(err, &network) && network.Op == "dial":
		return Outcome{Kind: Rejected, Cause: CauseOfDial(err)}
	case errors.Is(err, context.DeadlineExceeded):
		return Outcome{Kind: Unknown, Cause: "no response in " + c.timeout.String()}
	}
	return Outcome{Kind: Unknown, Cause: "connection lost"}
}

// CauseOfDial returns a short description of a dial error.
func CauseOfDial(err error) string {
	var network net.Error
	var name *net.DNSError
	switch {
	case errors.As(err, &name):
		return "no such host"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.As(err, &network) && network.Timeout():
		return "connect timeout"
	}
	return "cannot connect"
}

func classifyResponse(response *http.Response, body []byte) Outcome {
	if response.StatusCode >= http.StatusOK && response.StatusCode < http.StatusMultipleChoices {
		return Outcome{Kind: Succeeded, Status: response.StatusCode, Body: body}
	}
	var parsed struct{ Error struct{ Code string } }
	_ = json.Unmarshal(body, &parsed) // if the body is not a Holdfast error, the code stays empty
	cause := strings.TrimSpace(fmt.Sprint(response.StatusCode, " ", parsed.Error.Code))
	o := Outcome{Kind: Unexpected, Status: response.StatusCode, Code: parsed.Error.Code, Cause: cause, Body: body}
	switch response.StatusCode {
	case http.StatusServiceUnavailable, http.StatusInsufficientStorage:
		o.Kind = Rejected
	case http.StatusGatewayTimeout:
		o.Kind = Unknown
	}
	return o
}

// Pause sleeps for the given duration. It returns false if ctx is done.
func Pause(ctx context.Context, length time.Duration) bool {
	timer := time.NewTimer(length)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
