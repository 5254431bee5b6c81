package problem

import (
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// clientErrors lists the errors that a retry cannot fix.
func clientErrors() []errorMapping {
	return append(requestErrors(), routingErrors()...)
}

// requestErrors concern headers and bodies.
func requestErrors() []errorMapping {
	const tooLarge = "The request body exceeds the node's size limit."
	const tooSlow = "The request body did not arrive in time."
	return []errorMapping{
		{
			err: actor.ErrKeyReused, status: http.StatusUnprocessableEntity, code: "idempotency_key_reused", wireCode: "key_reused",
			message: "This Idempotency-Key was used with a different method, path or body. Use a new key.",
		},
		{
			err: actor.ErrRequestKey, status: http.StatusBadRequest, code: "bad_idempotency_key", wireCode: "bad_key",
			message: "Idempotency-Key must be a single value of 1 to 255 visible ASCII characters, optionally quoted.",
		},
		{
			err: actor.ErrKeyedBody, status: http.StatusRequestEntityTooLarge, code: "body_too_large", wireCode: "keyed_body",
			message: "The body of a request with an Idempotency-Key must not exceed 1 MiB.",
		},
		{err: actor.ErrBodyTimeout, status: http.StatusRequestTimeout, code: "body_timeout", wireCode: "body_timeout", message: tooSlow},
		{err: ErrBodySlow, status: http.StatusRequestTimeout, code: "body_timeout", message: tooSlow},
		{match: is[*http.MaxBytesError], status: http.StatusRequestEntityTooLarge, code: "body_too_large", message: tooLarge},
		{err: ErrBodyLarge, status: http.StatusRequestEntityTooLarge, code: "body_too_large", message: tooLarge},
		{
			err: actor.ErrBody, status: http.StatusBadRequest, code: "bad_body", wireCode: "bad_body",
			message: "The request body could not be read.",
		},
		{
			err: actor.ErrSession, status: http.StatusBadRequest, code: "bad_session_key", wireCode: "bad_session",
			message: "Send one random session key of 22 to 64 letters, digits, '-' or '_'. " +
				"If it is a subprotocol, also offer another one, such as holdfast.v1.",
		},
		{
			err: ErrVersion, status: http.StatusUpgradeRequired, code: "websocket_version",
			message: "Only WebSocket version 13 (RFC 6455) is supported.",
		},
		{
			err: ErrHandshake, status: http.StatusBadRequest, code: "bad_handshake",
			message: "A WebSocket handshake needs GET, no body, Sec-WebSocket-Version 13 and a 16-byte Sec-WebSocket-Key.",
		},
	}
}

// routingErrors concern methods, paths, hosts and origins.
func routingErrors() []errorMapping {
	const method = http.StatusMethodNotAllowed
	return []errorMapping{
		{
			err: actor.ErrUnknownClass, status: http.StatusNotFound, code: "unknown_class", wireCode: "unknown_class",
			message: "Unknown class.",
		},
		{
			err: actor.ErrObjectsOnly, status: http.StatusForbidden, code: "objects_only", wireCode: "objects_only",
			message: "This class or method is internal. Only other objects may call it.",
		},
		{
			err: actor.ErrBadName, status: http.StatusBadRequest, code: "bad_name",
			message: "An object name must be 1 to 1024 bytes of valid UTF-8, percent-encoded.",
		},
		{
			err: actor.ErrBadID, status: http.StatusBadRequest, code: "bad_id", wireCode: "bad_id",
			message: "The object ID is not valid for this class and cluster.",
		},
		{
			err: ErrNoRoute, status: http.StatusNotFound, code: "not_found",
			message: "Objects are at /objects/{class}/{name}/ and /ids/{class}/{id}/.",
		},
		{err: ErrMethod, status: method, code: "method_not_allowed", message: "Use POST to create a new ID."},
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
