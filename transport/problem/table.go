package problem

import (
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

// errorMapping is one row of the error table.
type errorMapping struct {
	err   error            // matched with errors.Is
	match func(error) bool // if set, used instead of err to match an error by its type

	status  int
	code    string // stable; also a metric label
	message string

	// forwarded marks an error of an object's owner, which reaches the gateway as its code. No two such
	// errors have the same code.
	forwarded bool
	// details encodes the fields of an error for another node, and parse decodes them.
	details func(error) string
	parse   func(details string) error
}

// tables returns the sections of the table. The first match wins, so unknown outcomes come first,
// and specific errors precede the errors that they wrap.
func tables() [4]func() []errorMapping {
	return [...]func() []errorMapping{failures, rejections, clientErrors, authErrors}
}

// failures lists the errors of requests that ran or may have run.
func failures() []errorMapping {
	return []errorMapping{
		{
			err: actor.ErrOutcomeUnknown, status: http.StatusGatewayTimeout, code: "outcome_unknown", forwarded: true,
			message: "The request may or may not have taken effect. Check before you retry, or use an Idempotency-Key.",
		},
		{
			match: is[*actor.FaultError], status: http.StatusInternalServerError, code: "object_failed",
			forwarded: true, details: faultDetails, parse: parseFault,
			message: "The object's handler failed. Search the node's log for this error ID.",
		},
		{
			err: actor.ErrHandlerTimeout, status: http.StatusInternalServerError, code: "handler_timeout", forwarded: true,
			message: "The object's handler timed out.",
		},
		{
			err: actor.ErrAborted, status: http.StatusInternalServerError, code: "aborted",
			forwarded: true, details: abortDetails, parse: parseAbort,
			message: "The object was reset while it handled the request.",
		},
		{
			err: actor.ErrResponseNotStored, status: http.StatusConflict, code: "already_completed", forwarded: true,
			message: "A request with this Idempotency-Key has completed and was not run again. Its response was too large to store, " +
				"or has been deleted with the object. Read the object's state instead.",
		},
		{
			err: idempotency.ErrExpired, status: http.StatusConflict, code: "idempotency_key_expired", forwarded: true,
			message: "This retry has arrived too late to tell whether an earlier attempt took effect, and was not run. " +
				"Check the object's state before you send the operation with a new key.",
		},
		{
			err: idempotency.ErrNotRepeatable, status: http.StatusConflict, code: "not_repeatable",
			message: "An earlier attempt may have taken effect. This retry was not run, because a Worker or the program " +
				"handles the route, and idempotency keys apply only to objects.",
		},
		{
			err: actor.ErrPartiallyApplied, status: http.StatusConflict, code: "partially_applied", forwarded: true,
			message: "An earlier request with this Idempotency-Key was interrupted and may have partly taken effect. " +
				"Check the object's state, and use a new key for the remaining work.",
		},
	}
}

const overloaded = "The node is overloaded. Nothing was done; try again."

// rejections lists the temporary errors of requests that certainly had no effect.
func rejections() []errorMapping {
	const later = http.StatusServiceUnavailable
	return []errorMapping{
		{
			err: actor.ErrMailboxFull, status: later, code: "mailbox_full", forwarded: true,
			message: "The object has too many queued requests. Nothing was done; try again.",
		},
		{
			match: is[*host.QuarantineError], status: later, code: "quarantined",
			forwarded: true, details: quarantineDetails, parse: parseQuarantine,
			message: "The object is quarantined because it repeatedly crashed or blocked its node. " +
				"Nothing was done; try again after Retry-After.",
		},
		{
			match: is[*host.StorageVersionError], status: later, code: "class_outdated",
			forwarded: true, details: versionDetails, parse: parseVersion,
			message: "The object was written by a newer version of its class than its owner runs. " +
				"Nothing was done. Upgrade all nodes to that version.",
		},
		{
			err: actor.ErrDamaged, status: later, code: "object_damaged", forwarded: true,
			message: "The object is damaged: one of its writes could not be applied. Nothing was done. An operator has to repair it.",
		},
		{
			err: ErrClientQuota, status: http.StatusTooManyRequests, code: "too_many_requests",
			message: "The node is near capacity and your IP address has too many requests in flight. Nothing was done; try again.",
		},
		{
			err: ErrRateLimited, status: http.StatusTooManyRequests, code: "rate_limited",
			message: "You are sending requests too fast. Nothing was done; wait for Retry-After, then try again.",
		},
		{
			err: ErrClientSockets, status: http.StatusTooManyRequests, code: "too_many_client_sockets",
			message: "You have too many open WebSockets. Close one, then try again.",
		},
		{
			err: ErrAuthFailures, status: http.StatusTooManyRequests, code: "too_many_failures",
			message: "Too many invalid tokens came from your IP address. Nothing was done; wait for Retry-After, then try again.",
		},
		{err: ErrBusy, status: later, code: "overloaded", message: overloaded},
		{
			err: actor.ErrStuck, status: later, code: "stuck", forwarded: true,
			message: "A handler of the object has timed out and is still running. Nothing was done; try again.",
		},
		{err: actor.ErrOverloaded, status: later, code: "overloaded", forwarded: true, message: overloaded},
		{
			err: actor.ErrClassMissing, status: later, code: "class_missing", forwarded: true,
			message: "Some nodes do not have this class, possibly during a rolling upgrade. Nothing was done; try again. " +
				"If this persists, deploy the same program to all nodes.",
		},
		{
			err: actor.ErrNotOwner, status: later, code: "not_owner", forwarded: true,
			message: "No node owns the object right now. Nothing was done; try again.",
		},
		{err: actor.ErrClosing, status: later, code: "closing", forwarded: true, message: closing},
		{err: ErrClosed, status: later, code: "closing", message: closing},
		{
			err: actor.ErrStorageFull, status: http.StatusInsufficientStorage, code: "storage_full", forwarded: true,
			message: "The node's disk is full. Nothing was done.",
		},
		{
			err: actor.ErrRejected, status: later, code: "rejected", forwarded: true,
			message: "The request's writes were rejected. Nothing was done; try again.",
		},
		{
			err: actor.ErrKeyInProgress, status: http.StatusConflict, code: "idempotency_in_progress", forwarded: true,
			message: "A request with this Idempotency-Key is still running. Retry to get its response.",
		},
		{
			err: actor.ErrTooManyIdempotencyKeys, status: http.StatusTooManyRequests, code: "too_many_idempotency_keys", forwarded: true,
			message: "You have too many idempotency keys in this object. Nothing was done. Let a client library generate the keys, " +
				"or try again when some have expired.",
		},
	}
}

const closing = "The node is shutting down. Nothing was done; try again."

func is[T error](err error) bool {
	_, ok := errors.AsType[T](err)
	return ok
}

// clientErrors lists the errors that a retry cannot fix.
func clientErrors() []errorMapping {
	return append(requestErrors(), routingErrors()...)
}

// requestErrors lists the errors caused by a request's headers or body.
func requestErrors() []errorMapping {
	const tooLarge = "The request body exceeds the node's size limit."
	const tooSlow = "The request body did not arrive in time."
	return []errorMapping{
		{
			err: actor.ErrKeyReused, status: http.StatusUnprocessableEntity, code: "idempotency_key_reused", forwarded: true,
			message: "This Idempotency-Key was used with a different method, path, body, credential or custom header. " +
				"The earlier attempt may have taken effect. Check that before you send the same operation with a new key.",
		},
		{
			match: is[*idempotency.TimeError], status: http.StatusBadRequest, code: "idempotency_key_time",
			forwarded: true, details: timeDetails, parse: parseTime,
			message: "The time in the Idempotency-Key differs from the server's by over a minute. Nothing was done. " +
				"Generate a new key with the time in the header Holdfast-Time.",
		},
		{
			err: actor.ErrIdempotencyKey, status: http.StatusBadRequest, code: "bad_idempotency_key", forwarded: true,
			message: "Idempotency-Key must be a single value of 1 to 255 visible ASCII characters, optionally quoted.",
		},
		{
			err: actor.ErrKeyedBody, status: http.StatusRequestEntityTooLarge, code: "body_too_large", forwarded: true,
			message: "The body of a request with an Idempotency-Key must not exceed 1 MiB.",
		},
		{err: actor.ErrBodyTimeout, status: http.StatusRequestTimeout, code: "body_timeout", forwarded: true, message: tooSlow},
		{err: ErrBodySlow, status: http.StatusRequestTimeout, code: "body_timeout", message: tooSlow},
		{match: is[*http.MaxBytesError], status: http.StatusRequestEntityTooLarge, code: "body_too_large", message: tooLarge},
		{
			err: ErrHeaderFields, status: http.StatusRequestHeaderFieldsTooLarge, code: "too_many_headers",
			message: "A request may have at most 256 header fields, including announced trailers.",
		},
		{err: ErrBodyLarge, status: http.StatusRequestEntityTooLarge, code: "body_too_large", message: tooLarge},
		{
			err: actor.ErrBody, status: http.StatusBadRequest, code: "bad_body", forwarded: true,
			message: "The request body could not be read.",
		},
		{
			err: actor.ErrSession, status: http.StatusBadRequest, code: "bad_session_key", forwarded: true,
			message: "Send one random session key of 22 to 64 letters, digits, '-' or '_'. " +
				"If it is a subprotocol, also offer another one, such as holdfast.v1.",
		},
		{
			err: ErrVersion, status: http.StatusUpgradeRequired, code: "websocket_version",
			message: "Only WebSocket version 13 (RFC 6455) is supported.",
		},
		{
			err: ErrHandshake, status: http.StatusBadRequest, code: "bad_handshake",
			message: "A WebSocket handshake needs GET, no body, Connection: Upgrade, Sec-WebSocket-Version 13 and a " +
				"16-byte Sec-WebSocket-Key.",
		},
	}
}

// routingErrors lists the errors caused by a request's method, path, host or origin.
func routingErrors() []errorMapping {
	const method = http.StatusMethodNotAllowed
	return []errorMapping{
		{
			err: actor.ErrUnknownClass, status: http.StatusNotFound, code: "unknown_class", forwarded: true,
			message: "Unknown class.",
		},
		{
			err: actor.ErrInternalOnly, status: http.StatusForbidden, code: "objects_only", forwarded: true,
			message: "This class or method is internal. Only other objects may call it.",
		},
		{
			err: actor.ErrBadName, status: http.StatusBadRequest, code: "bad_name",
			message: "An object name must be 1 to 1024 bytes of valid UTF-8, percent-encoded.",
		},
		{
			err: actor.ErrBadID, status: http.StatusBadRequest, code: "bad_id", forwarded: true,
			message: "The object ID is not valid for this class and cluster.",
		},
		{
			err: ErrBadHost, status: http.StatusBadRequest, code: "bad_url",
			message: "The host must be a domain name or an IP address, with an optional port.",
		},
		{
			err: ErrBadTarget, status: http.StatusBadRequest, code: "bad_url",
			message: "The request target must be a path and a query, without a fragment and without escapes in /objects/{class}/.",
		},
		{
			err: ErrNoRoute, status: http.StatusNotFound, code: "not_found",
			message: "Objects are at /objects/{class}/{name}/ and /ids/{class}/{id}/.",
		},
		{err: ErrMethod, status: method, code: "method_not_allowed", message: "This path supports only POST."},
		{
			err: ErrReadOnly, status: method, code: "method_not_allowed",
			message: "This path is read-only. Objects are at /objects/{class}/{name}/.",
		},
		{err: ErrTunnel, status: method, code: "method_not_allowed", message: "CONNECT, TRACE and TRACK are not supported."},
		{
			err: ErrHost, status: http.StatusMisdirectedRequest, code: "host_not_allowed",
			message: "The Host header is not allowed. Use the node's IP address, or add the name with " +
				"--public-host.",
		},
		{
			err: ErrOrigin, status: http.StatusForbidden, code: "origin_not_allowed",
			message: "Cross-origin requests are not allowed. The operator can allow an origin with --origin.",
		},
	}
}

// authErrors lists the errors of authentication and authorization. The request has had no effect.
func authErrors() []errorMapping {
	const unauthorized = http.StatusUnauthorized
	return []errorMapping{
		{
			err: ErrUnauthenticated, status: unauthorized, code: "unauthenticated",
			message: "Send a token in the header Authorization: Bearer TOKEN, or in the WebSocket subprotocol holdfast.bearer.TOKEN.",
		},
		{match: is[*InvalidTokenError], status: unauthorized, code: "token_invalid", message: "The token is not accepted:"},
		{err: ErrTokenExpired, status: unauthorized, code: "token_expired", message: "The token has expired. Retry with a new one."},
		{err: ErrTokenRevoked, status: unauthorized, code: "token_revoked", message: "The token has been revoked."},
		{err: ErrClaimsChanged, status: unauthorized, code: "claims_changed", message: "The token's claims have changed. Reconnect."},
		{
			err: ErrNoGuests, status: http.StatusNotFound, code: "guests_disabled",
			message: "Guests cannot sign in. The operator can allow that with --auth guests.",
		},
		{
			err: ErrSignIn, status: http.StatusBadRequest, code: "bad_secret",
			message: `Send {"secret": "..."} with at least 128 random bits, as 26 to 128 visible ASCII characters.`,
		},
		{
			err: ErrMultipleCredentials, status: http.StatusBadRequest, code: "multiple_credentials",
			message: "The request has more than one token. Send only one.",
		},
		{
			err: actor.ErrForbidden, status: http.StatusForbidden, code: "forbidden", forwarded: true,
			message: "You are not allowed to make this request.",
		},
		{
			err: ErrAuthUnavailable, status: http.StatusServiceUnavailable, code: "auth_unavailable",
			message: "The node cannot verify credentials right now. Nothing was done; try again.",
		},
	}
}
