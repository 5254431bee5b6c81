package adminclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

const (
	// requestTimeout is long enough for a drain, which is the slowest operation.
	requestTimeout = time.Minute
	// maxResponseBytes is large enough for the overview of the largest cluster.
	maxResponseBytes = 64 << 20
)

// ResponseError is an error response from a node.
type ResponseError struct {
	Status  int
	Code    string
	Message string
	ID      string // identifies the error in the node's log
}

// Error implements error.
func (e *ResponseError) Error() string {
	return fmt.Sprintf("%s (%s, status %d, id %s)", e.Message, e.Code, e.Status, e.ID)
}

// Client sends requests to one node's admin listener. Paths of the API are relative to [admin.Prefix].
type Client struct {
	Address string // host and port

	url   string // scheme and address
	token string
	http  *http.Client
}

// New returns a client for an admin address. token may be empty.
func New(address, token string) *Client { return NewTLS(address, token, nil) }

// NewTLS is like [New], but uses HTTPS unless config is nil.
func NewTLS(address, token string, config *tls.Config) *Client {
	scheme := "http://"
	if config != nil {
		scheme = "https://"
	}
	// Keep-alives are disabled so that the client needs no Close method.
	transport := &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: requestTimeout, TLSClientConfig: config}
	return &Client{Address: address, url: scheme + address, token: token, http: &http.Client{Timeout: requestTimeout, Transport: transport}}
}

// Overview returns the node's view of the cluster.
func (c *Client) Overview(ctx context.Context) (cluster.Overview, error) {
	var o cluster.Overview
	return o, c.Call(ctx, http.MethodGet, "/cluster", &o)
}

// Do sends a request without a body to a path outside the API, such as /metrics, and returns the
// raw response.
func (c *Client) Do(ctx context.Context, method, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.url+path, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("request to %s: %w", c.Address, err)
	}
	return c.do(c.http, request)
}

// operation sends a request to the API and returns the body of a successful response.
func (c *Client) operation(client *http.Client, request *http.Request) (io.ReadCloser, error) {
	response, err := c.do(client, request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return nil, fmt.Errorf("read response from %s: %w", c.Address, err)
	}
	return nil, c.responseError(response.StatusCode, body)
}

func (c *Client) do(client *http.Client, request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	var sent atomic.Bool
	trace := &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }}
	response, err := client.Do(request.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if err != nil {
		err = WithoutURL(err)
		if sent.Load() && request.Method != http.MethodGet {
			return nil, fmt.Errorf("no response from the node at %s: %w; the outcome is unknown, so check the result before you retry",
				c.Address, cmp.Or(ctx.Err(), err))
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("request to %s: %w", c.Address, ctx.Err())
		}
		if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			return nil, fmt.Errorf("cannot verify the node at %s: %w; check --admin-ca and --admin-server-name", c.Address, err)
		}
		return nil, fmt.Errorf("cannot reach a node at %s: %w; set --admin to the admin address of a running node", c.Address, err)
	}
	return response, nil
}

// Call sends a request without a body and decodes the JSON response.
func (c *Client) Call(ctx context.Context, method, path string, into any) error {
	return c.Send(ctx, method, path, nil, into)
}

// Send is like Call, with a request body.
func (c *Client) Send(ctx context.Context, method, path string, sent []byte, into any) error {
	request, err := http.NewRequestWithContext(ctx, method, c.url+admin.Prefix+path, bytes.NewReader(sent))
	if err != nil {
		return fmt.Errorf("request to %s: %w", c.Address, err)
	}
	response, err := c.operation(c.http, request)
	if err != nil {
		return err
	}
	defer response.Close()
	body, err := io.ReadAll(io.LimitReader(response, maxResponseBytes))
	if err != nil {
		return fmt.Errorf("read response from %s: %w", c.Address, err)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("the server at %s is not a compatible Holdfast node: %w", c.Address, err)
	}
	return nil
}

// Verify compares the replicas of a shard. It has no timeout other than that of ctx.
func (c *Client) Verify(ctx context.Context, shard placement.ShardID) (v cluster.Verification, err error) {
	body, err := c.Stream(ctx, fmt.Sprintf("/shards/%d/verify", shard), nil, 0)
	if err != nil {
		return v, err
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, maxResponseBytes)).Decode(&v); err != nil {
		return v, fmt.Errorf("read response from %s: %w", c.Address, err)
	}
	return v, nil
}

// CheckDatabases runs an integrity check on the node's SQL databases and calls visit with each
// result.
func (c *Client) CheckDatabases(ctx context.Context, visit func(inspect.IntegrityCheckResult)) error {
	result, err := c.Stream(ctx, "/sql/check", nil, 0)
	if err != nil {
		return err
	}
	defer result.Close()
	for lines := json.NewDecoder(result); ; {
		var found inspect.IntegrityCheckResult
		if err := lines.Decode(&found); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("the check was interrupted: %w; see the node's log", err)
		}
		visit(found)
	}
}

// Stream posts an optional body of the given size and returns the response body, which the caller
// must close. There is no size limit, and no timeout other than that of ctx.
func (c *Client) Stream(ctx context.Context, path string, sent io.Reader, size int64) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+admin.Prefix+path, sent)
	if err != nil {
		return nil, fmt.Errorf("request to %s: %w", c.Address, err)
	}
	if request.ContentLength = size; size > 0 {
		request.Header.Set("Expect", "100-continue") // let the node reject the request before the upload, so that its error is not lost
	}
	return c.operation(&http.Client{Transport: c.http.Transport}, request)
}

func (c *Client) responseError(status int, body []byte) error {
	err := ParseError("the server at "+c.Address+" (--admin)", status, body)
	if HasCode(err, "not_found") {
		return fmt.Errorf("%w; check that --admin is the node's admin address, and that the node is not older than this command", err)
	}
	return err
}

// HasCode reports whether err is an error response with the given code.
func HasCode(err error, code string) bool {
	response, ok := errors.AsType[*ResponseError](err)
	return ok && response.Code == code
}

// WithoutURL strips the url.Error wrapper, for messages that already name the address.
func WithoutURL(err error) error {
	if failure, ok := errors.AsType[*url.Error](err); ok {
		return failure.Err
	}
	return err
}

// ParseError converts a node's error response to a [*ResponseError]. If the body has another
// format, it returns a plain error saying that the server is not a Holdfast node.
func ParseError(server string, status int, body []byte) error {
	var result struct {
		Error struct {
			Code    string `json:"code"`
			Message string `json:"message"`
			ID      string `json:"id"`
		} `json:"error"`
	}
	if status == http.StatusBadRequest && bytes.Contains(body, []byte("HTTPS server")) { // the response of net/http
		return fmt.Errorf("%s uses TLS: begin its address with https://", server)
	}
	if json.Unmarshal(body, &result) != nil || result.Error.Code == "" {
		return fmt.Errorf("%s is not a Holdfast node (status %d)", server, status)
	}
	e := result.Error
	return &ResponseError{Status: status, Code: e.Code, Message: e.Message, ID: e.ID}
}
