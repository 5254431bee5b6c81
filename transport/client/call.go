package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	headerKey      = "Idempotency-Key"
	headerReplayed = "Idempotency-Replayed"
	headerProblem  = "Holdfast-Problem"
	headerSource   = "Holdfast-Source"
	headerTime     = "Holdfast-Time"
	headerDirect   = "Holdfast-Direct"
	headerOwnerURL = "Holdfast-Owner-Url"

	// paramRetry follows a key once an attempt has an unknown outcome.
	paramRetry = ";retry"

	maxResponseBytes = 64 << 20
)

// Error reports a call that got no response from the object. It matches either [actor.ErrRejected],
// if the call certainly had no effect, or [actor.ErrOutcomeUnknown]. A call is of unknown outcome
// if any of its attempts was.
type Error struct {
	Unknown bool
	// IdempotencyKey is the key of the call, if any. Repeating the call with this key is safe if the
	// call reaches its object directly, or if the key was generated; see [actor.WithIdempotencyKey].
	IdempotencyKey string

	Status  int    // HTTP status; 0 if there was no response
	Code    string // the runtime's error code, such as "overloaded"; may be empty
	Message string
	Body    []byte
	Err     error // why there was no response; nil if there was one

	temporary  bool          // a later attempt may have another result
	retryAfter time.Duration // the delay that the server asked for
	serverTime int64         // in Unix milliseconds, if the server has refused the time in a key
}

// Error implements error.
func (e *Error) Error() string {
	outcome := "rejected"
	if e.Unknown {
		outcome = "outcome unknown"
	}
	if e.Err != nil {
		return fmt.Sprintf("client: %s: %v", outcome, e.Err)
	}
	return fmt.Sprintf("client: %s: status %d %s: %s", outcome, e.Status, e.Code, e.Message)
}

// Is reports whether target is the outcome of the call.
func (e *Error) Is(target error) bool {
	return e.Unknown && target == actor.ErrOutcomeUnknown || !e.Unknown && target == actor.ErrRejected
}

// Unwrap returns e.Err.
func (e *Error) Unwrap() error { return e.Err }

// Do sends a request to the object and returns the object's response, whatever its status. Only the
// path and query of r.URL matter, and they are relative to the object. Both bodies are held in
// memory; the response may have up to 64 MiB. If there is no response, the error is an [*Error].
//
// Unless the method is GET, HEAD or OPTIONS, the request has an idempotency key, which limits its body to
// 1 MiB. The key is that of [actor.WithIdempotencyKey] or of the Idempotency-Key header, or else a
// generated one; see also [Object.WithoutKeys].
func (o Object) Do(ctx context.Context, r *http.Request) (*http.Response, error) {
	target := *r.URL
	target.Scheme, target.Host, target.Opaque = "", "", ""
	c := &call{client: o.client, method: r.Method, object: o.path, path: relative(target.RequestURI()), header: http.Header{}}
	maps.Copy(c.header, r.Header)
	if r.Body != nil {
		var err error
		c.body, err = io.ReadAll(r.Body)
		if err = errors.Join(err, r.Body.Close()); err != nil {
			return nil, &Error{Err: fmt.Errorf("read the request body: %w", err)}
		}
	}
	c.safe = r.Method == "" || r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	if !c.safe {
		c.key = cmp.Or(requestmeta.CallKey(r.Context()), requestmeta.CallKey(ctx), c.header.Get(headerKey))
		c.key, c.unsure = strings.CutSuffix(c.key, paramRetry)
		c.generated = c.key == "" && !o.noKeys
		c.header.Del(headerKey)
	}
	if !o.client.cfg.NoDirectRouting {
		c.header.Set(headerDirect, "1")
	}
	return c.run(ctx)
}

// relative returns a path and query in the form that can follow the path of an object.
func relative(path string) string {
	if path == "" || path[0] == '/' || path[0] == '?' {
		return path
	}
	return "/" + path
}

// call is a request with all its attempts.
type call struct {
	client       *Client
	method       string
	object, path string // escaped
	header       http.Header
	body         []byte
	safe         bool // a second execution is harmless
	generated    bool // the library chooses the key
	signIn       bool // the request asks for a token, so it has none

	key     string // without paramRetry; may be empty
	unsure  bool   // an attempt has an unknown outcome
	token   string // used by the last attempt
	refused string // the token that got status 401, if any
}

func (c *call) run(ctx context.Context) (*http.Response, error) {
	cfg, routes := &c.client.cfg, c.client.routes
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	var result *Error
	for attempts := 1; ; attempts++ {
		if c.generated && c.key == "" {
			c.key = fmt.Sprintf("%s;t=%d", rand.Text(), time.Now().UnixMilli()+c.client.clockOffset.Load())
		}
		base, direct := routes.route(c.object)
		response, failure := c.attempt(ctx, base)
		if failure == nil {
			routes.learn(c.object, base, response.Header.Get(headerOwnerURL))
			return response, nil
		}
		failure.Unknown = failure.Unknown && !c.signIn // a sign-in has no effect
		result = c.report(result, failure)
		delay := backoff(attempts)
		if attempts > 1 { // the first retry goes to another node
			delay += failure.retryAfter
		}
		switch {
		case ctx.Err() != nil:
			return nil, result
		case failure.Status == http.StatusUnauthorized && c.token != "" && c.refused == "":
			c.refused, delay = c.token, 0
		case failure.serverTime != 0 && c.generated && !c.unsure:
			c.client.clockOffset.Store(failure.serverTime - time.Now().UnixMilli())
			c.key = ""
		case failure.temporary, direct && failure.Status == http.StatusMisdirectedRequest:
			routes.failed(base)
		default:
			return nil, result
		}
		if c.unsure && !c.safe && c.key == "" || attempts == cfg.MaxAttempts || !retry.Sleep(ctx, delay) {
			return nil, result
		}
	}
}

// report returns the error of the call so far, given the previous one and the failure of another attempt.
// A rejection says nothing about earlier attempts.
func (c *call) report(previous, failure *Error) *Error {
	if c.unsure && previous != nil && !failure.Unknown {
		return previous
	}
	c.unsure = c.unsure || failure.Unknown
	failure.Unknown, failure.IdempotencyKey = c.unsure, c.key
	if c.unsure && strings.Contains(c.key, ";t=") {
		failure.IdempotencyKey += paramRetry
	}
	return failure
}

// getToken sets c.token.
func (c *call) getToken(ctx context.Context) *Error {
	if c.signIn {
		return nil
	}
	token, err := c.client.tokens.Load().get(ctx, c.refused)
	if refusal, ok := errors.AsType[*signInRefusedError](err); ok {
		c.token = "" // another sign-in would not help
		return refusal.response
	}
	if err != nil {
		return &Error{Err: err, temporary: true}
	}
	c.token = token.text
	return nil
}

// attempt sends the request to one node.
func (c *call) attempt(ctx context.Context, base string) (*http.Response, *Error) {
	timeout := c.client.cfg.AttemptTimeout
	if c.signIn {
		timeout /= 2 // it is part of another attempt, and must have the time to leave a node that hangs
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if failure := c.getToken(ctx); failure != nil {
		return nil, failure
	}
	// A request can have an effect as soon as it has a connection. If that connection breaks, net/http
	// may repeat a safe request on another.
	var conns atomic.Int32
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { conns.Add(1) }})
	r, err := http.NewRequestWithContext(ctx, c.method, base+c.object+c.path, bytes.NewReader(c.body))
	if err != nil {
		return nil, &Error{Err: err}
	}
	r.Header = c.header.Clone()
	if key := c.key; key != "" {
		if c.unsure {
			key += paramRetry
		}
		// net/http repeats a request by itself if the header map has these names in their canonical form.
		r.Header[strings.ToLower(headerKey)] = []string{key}
	}
	if values := r.Header["X-"+headerKey]; values != nil {
		r.Header.Del("X-" + headerKey)
		r.Header[strings.ToLower("X-"+headerKey)] = values
	}
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	response, err := c.client.cfg.Transport.RoundTrip(r)
	if err != nil {
		return nil, &Error{Unknown: conns.Load() > 0, Err: err, temporary: true}
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, &Error{Unknown: true, Err: fmt.Errorf("read the response: %w", err), temporary: true}
	}
	if len(body) > maxResponseBytes {
		return nil, &Error{Unknown: true, Err: fmt.Errorf("the response exceeds %d bytes", maxResponseBytes)}
	}
	if failure := c.failureOf(response, body); failure != nil {
		failure.Unknown = failure.Unknown || conns.Load() > 1
		return nil, failure
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// failureOf returns nil if the response is the result of the call.
func (c *call) failureOf(response *http.Response, body []byte) *Error {
	status, code := response.StatusCode, response.Header.Get(headerProblem)
	e := &Error{Status: status, Code: code, Body: body}
	fromObject := response.Header.Get(headerSource) == "object"
	switch {
	case fromObject && (status != http.StatusServiceUnavailable || response.Header.Get(headerReplayed) != ""):
		return nil
	case code == "" && status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout:
		e.Unknown, e.temporary = true, true
	case code == "" && (c.safe || status < http.StatusInternalServerError && !c.unsure):
		return nil
	case code == "": // a Worker or a proxy has failed, or has answered without knowing of the earlier attempt
		e.Unknown, e.temporary = true, isTemporary(status)
	case status == http.StatusGatewayTimeout, code == "idempotency_in_progress":
		e.Unknown, e.temporary = true, true
	case status == http.StatusInternalServerError, code == "partially_applied", code == "already_completed",
		code == "idempotency_key_expired", code == "idempotency_key_reused":
		e.Unknown = true
	default:
		e.temporary = isTemporary(status)
	}
	e.serverTime, _ = strconv.ParseInt(response.Header.Get(headerTime), 10, 64) // usually absent
	e.Message = messageOf(response, body)
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16); err == nil {
		e.retryAfter = time.Duration(seconds) * time.Second
	}
	return e
}

// isTemporary reports whether a rejected request may succeed later.
func isTemporary(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}

// messageOf returns the message of an error response. Of a plain text body, that is the first 200 characters.
func messageOf(response *http.Response, body []byte) string {
	var parsed struct{ Error struct{ Message string } }
	if json.Unmarshal(body, &parsed) == nil && parsed.Error.Message != "" {
		return parsed.Error.Message
	}
	if text := bytes.TrimSpace(body); len(text) > 0 && strings.HasPrefix(response.Header.Get("Content-Type"), "text/plain") {
		return fmt.Sprintf("%.200s", text)
	}
	return http.StatusText(response.StatusCode)
}
