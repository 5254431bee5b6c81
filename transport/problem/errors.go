package problem

import (
	"errors"
	"fmt"
	"os"

	"github.com/holdfast-dev/holdfast/actor"
)

// Errors that the transport returns for a request.
var (
	ErrClosed      = errors.New("transport: shutting down")
	ErrBusy        = fmt.Errorf("%w: too many requests in flight", actor.ErrOverloaded)
	ErrClientQuota = fmt.Errorf("%w: too many requests from one IP address", actor.ErrOverloaded)

	ErrRateLimited   = errors.New("transport: the client has exceeded its request rate")
	ErrClientSockets = errors.New("transport: the client has too many open WebSockets")
	ErrAuthFailures  = errors.New("transport: too many invalid tokens from one IP address")

	ErrBadHost   = errors.New("transport: malformed host")
	ErrBadTarget = errors.New("transport: malformed or ambiguous request target")
	ErrNoRoute   = errors.New("transport: no such path")
	ErrMethod    = errors.New("transport: path supports only POST")
	ErrReadOnly  = errors.New("transport: path supports only GET and HEAD")
	ErrTunnel    = errors.New("transport: CONNECT, TRACE and TRACK are not supported")
	ErrHost      = errors.New("transport: host not allowed")
	ErrOrigin    = errors.New("transport: origin not allowed")
	ErrBodySlow  = fmt.Errorf("transport: request body stalled: %w", os.ErrDeadlineExceeded)
	ErrBodyLarge = errors.New("transport: request body too large")

	ErrHeaderFields = errors.New("transport: too many request header fields")

	ErrHandshake = errors.New("transport: not a WebSocket handshake")
	ErrVersion   = errors.New("transport: unsupported WebSocket version")
	ErrNoUpgrade = errors.New("transport: status 101 for a request that is not a WebSocket handshake")
	ErrNotOpened = errors.New("transport: status 101 without an accepted socket")
)

// Errors of client authentication.
var (
	ErrUnauthenticated     = errors.New("transport: the request has no credential")
	ErrMultipleCredentials = errors.New("transport: the request has several credentials")
	ErrTokenExpired        = errors.New("transport: the token has expired")
	ErrTokenRevoked        = errors.New("transport: the token has been revoked")
	ErrClaimsChanged       = errors.New("transport: the refreshed token has other claims")
	ErrNoGuests            = errors.New("transport: guest sign-in is disabled")
	ErrSignIn              = errors.New("transport: malformed sign-in or weak secret")
	ErrAuthUnavailable     = errors.New("transport: credentials cannot be verified")
)

// InvalidTokenError rejects a credential. Reason is sent to the client and never quotes the credential.
type InvalidTokenError struct {
	Reason string
	// Foreign is set if the token is evidently meant for another service, which takes no signature check.
	Foreign bool
}

// Error implements error.
func (e *InvalidTokenError) Error() string { return "transport: invalid token: " + e.Reason }

// Client errors that close a WebSocket. They are reported to the object.
var (
	ErrMessageTooLarge = errors.New("transport: message too large")
	ErrNotText         = errors.New("transport: text message is not valid UTF-8")
	ErrProtocol        = errors.New("transport: malformed WebSocket frame")
)

// ErrPeer is an internal error on another node. The request may or may not have run.
var ErrPeer = errors.New("transport: internal error on the owner")

// UnknownClassError wraps actor.ErrUnknownClass and lists the available classes.
type UnknownClassError struct{ Names []string }

// Error implements error.
func (e *UnknownClassError) Error() string { return actor.ErrUnknownClass.Error() }

// Unwrap implements errors.Unwrap.
func (e *UnknownClassError) Unwrap() error { return actor.ErrUnknownClass }
