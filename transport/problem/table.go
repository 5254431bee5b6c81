package problem

import (
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// errorMapping is one row of the error table.
type errorMapping struct {
	err   error            // matched with errors.Is
	match func(error) bool // replaces err for error types

	status  int
	code    string // stable; also a metric label
	message string

	wireCode string // sent between nodes; empty if only a gateway produces the error
	reason   string // refines wireCode; older nodes ignore it
	// These encode and decode the fields of an error type, which follow wireCode.
	details func(error) string
	parse   func(details string) error
}

// tables returns the sections of the table. The first match wins, so unknown outcomes come first,
// and specific errors precede the errors that they wrap.
func tables() [3]func() []errorMapping {
	return [...]func() []errorMapping{failures, rejections, clientErrors}
}

// failures lists the errors of requests that ran or may have run.
func failures() []errorMapping {
	return []errorMapping{
		{
			err: actor.ErrOutcomeUnknown, status: http.StatusGatewayTimeout, code: "outcome_unknown", wireCode: "outcome_unknown",
			message: "The request may or may not have taken effect. Check before you retry, or use an Idempotency-Key.",
		},
		{
			match: is[*actor.FaultError], status: http.StatusInternalServerError, code: "object_failed",
			wireCode: "fault:", details: faultDetails, parse: parseFault,
			message: "The object's handler failed. Search the node's log for this error ID.",
		},
		{
			err: actor.ErrHandlerTimeout, status: http.StatusInternalServerError, code: "handler_timeout", wireCode: "handler_timeout",
			message: "The object's handler timed out.",
		},
		{
			err: actor.ErrAborted, status: http.StatusInternalServerError, code: "aborted", wireCode: "aborted",
			message: "The object was reset while it handled the request.",
		},
		{
			err: actor.ErrAnswerTooLarge, status: http.StatusInternalServerError, code: "response_too_large", wireCode: "answer_too_large",
			message: "The response is too large to store for an Idempotency-Key, so the request's last writes were discarded. " +
				"Request less data, or omit the key.",
		},
		{
			err: actor.ErrPartiallyApplied, status: http.StatusConflict, code: "partially_applied", wireCode: "partially_applied",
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
			err: actor.ErrMailboxFull, status: later, code: "mailbox_full", wireCode: "mailbox_full",
			message: "The object has too many queued requests. Nothing was done; try again.",
		},
		{
			match: is[*actor.QuarantineError], status: later, code: "quarantined",
			wireCode: "quarantined:", details: quarantineDetails, parse: parseQuarantine,
			message: "The object is quarantined because it repeatedly crashed or blocked its node. " +
				"Nothing was done; try again after Retry-After.",
		},
		{
			match: is[*actor.VersionError], status: later, code: "class_outdated",
			wireCode: "newer_version:", details: versionDetails, parse: parseVersion,
			message: "The object was written by a newer version of its class than its owner runs. " +
				"Nothing was done. Upgrade all nodes to that version.",
		},
		{
			err: actor.ErrDamaged, status: later, code: "object_damaged", wireCode: "overloaded", reason: "object_damaged",
			message: "The object is damaged: one of its writes could not be applied. Nothing was done. An operator has to repair it.",
		},
		{
			err: ErrClientQuota, status: http.StatusTooManyRequests, code: "too_many_requests",
			message: "The node is near capacity and your IP address has too many requests in flight. Nothing was done; try again.",
		},
		{err: ErrBusy, status: later, code: "overloaded", message: overloaded},
		{err: actor.ErrStuck, status: later, code: "overloaded", wireCode: "stuck", message: overloaded},
		{err: actor.ErrOverloaded, status: later, code: "overloaded", wireCode: "overloaded", message: overloaded},
		{
			// Older nodes ignore the reason and retry, which is correct.
			err: actor.ErrClassMissing, status: later, code: "class_missing", wireCode: "not_owner", reason: "class_missing",
			message: "Some nodes do not have this class, possibly during a rolling upgrade. Nothing was done; try again. " +
				"If this persists, deploy the same program to all nodes.",
		},
		{
			err: actor.ErrNotOwner, status: later, code: "not_owner", wireCode: "not_owner",
			message: "No node owns the object right now. Nothing was done; try again.",
		},
		{err: actor.ErrClosing, status: later, code: "closing", wireCode: "closing", message: closing},
		{err: ErrClosed, status: later, code: "closing", message: closing},
		{
			err: actor.ErrStorageFull, status: http.StatusInsufficientStorage, code: "storage_full", wireCode: "storage_full",
			message: "The node's disk is full. Nothing was done.",
		},
		{
			err: actor.ErrRefused, status: later, code: "refused", wireCode: "refused",
			message: "The request's writes were rejected. Nothing was done; try again.",
		},
		{
			err: actor.ErrKeyInProgress, status: http.StatusConflict, code: "idempotency_in_progress", wireCode: "key_in_progress",
			message: "A request with this Idempotency-Key is still running. Retry to get its response.",
		},
		{
			err: actor.ErrTooManyRequestKeys, status: http.StatusTooManyRequests, code: "too_many_idempotency_keys", wireCode: "too_many_keys",
			message: "The object has reached its limit of stored idempotency keys. Nothing was done; try again when some have " +
				"expired.",
		},
	}
}

const closing = "The node is shutting down. Nothing was done; try again."

func is[T error](err error) bool {
	_, ok := errors.AsType[T](err)
	return ok
}
