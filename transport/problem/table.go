package problem

import (
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// row is one kind of error in all its forms.
type row struct {
	err   error            // what errors.Is looks for; nil: match says it
	match func(error) bool // for errors that carry details

	status  int
	code    string // what clients may rely on, and the label in metrics
	message string

	word   string // between nodes; "": only the node that clients are connected to makes it
	reason string // says more than word, to nodes that know it
	// For errors that carry details: what follows word, and the error that both mean.
	details func(error) string
	parse   func(details string) error
}

// tables returns the table in parts. The first row that fits an error counts, so one that
// is a special kind of another comes before it, and an error that is also unknown is unknown.
func tables() [3]func() []row { return [...]func() []row{outcomes, refusals, mistakes} }

// outcomes are of calls that have run, or may have.
func outcomes() []row {
	return []row{
		{
			err: actor.ErrOutcomeUnknown, status: http.StatusGatewayTimeout, code: "outcome_unknown", word: "outcome_unknown",
			message: "It is not known whether the call took effect. Look before you try again.",
		},
		{
			match: is[*actor.FaultError], status: http.StatusInternalServerError, code: "object_failed",
			word: "fault:", details: faultDetails, parse: parseFault,
			message: "The object's code failed. The node's log has the details under this id.",
		},
		{
			err: actor.ErrHandlerTimeout, status: http.StatusInternalServerError, code: "handler_timeout", word: "handler_timeout",
			message: "The object's code did not end in time.",
		},
		{
			err: actor.ErrAborted, status: http.StatusInternalServerError, code: "aborted", word: "aborted",
			message: "The object ended itself while it handled the call.",
		},
		{
			err: actor.ErrAnswerTooLarge, status: http.StatusInternalServerError, code: "answer_too_large", word: "answer_too_large",
			message: "The answer is too large to be kept under an Idempotency-Key, so the call's last writes were dropped. " +
				"Ask for less, or call without a key.",
		},
		{
			err: actor.ErrPartiallyApplied, status: http.StatusConflict, code: "partially_applied", word: "partially_applied",
			message: "A call with this Idempotency-Key has begun and broke off; some of it may have taken effect. " +
				"Nothing was done now. Look, and use a new key for what is left to do.",
		},
	}
}

// overloaded is what a client learns of a node or object that has too much to do.
const overloaded = "The node has too much to do. Nothing was done; try again."

// refusals are of calls that certainly did nothing, for a reason that passes.
func refusals() []row {
	const later = http.StatusServiceUnavailable
	return []row{
		{
			err: actor.ErrMailboxFull, status: later, code: "mailbox_full", word: "mailbox_full",
			message: "The object has too many calls waiting. Nothing was done; try again.",
		},
		{
			match: is[*actor.QuarantineError], status: later, code: "quarantined",
			word: "quarantined:", details: quarantineDetails, parse: parseQuarantine,
			message: "The object has failed, or harmed its node, again and again: it rests. " +
				"Nothing was done; try again when Retry-After has passed.",
		},
		{
			match: is[*actor.VersionError], status: later, code: "class_outdated",
			word: "newer_version:", details: versionDetails, parse: parseVersion,
			message: "A newer version of the object's class has written it, and the node that owns it runs an older one. " +
				"Nothing was done. Finish the upgrade of all nodes, or bring the newer version back.",
		},
		{
			err: actor.ErrDamaged, status: later, code: "object_damaged", word: "overloaded", reason: "object_damaged",
			message: "The object is damaged: one of its writes could not be applied. Nothing was done. An operator has to repair it.",
		},
		{
			err: ErrGreedy, status: http.StatusTooManyRequests, code: "too_many_requests",
			message: "Too many requests from your address are under way, and the node is almost full. Nothing was done; try again.",
		},
		{err: ErrBusy, status: later, code: "overloaded", message: overloaded},
		{err: actor.ErrStuck, status: later, code: "overloaded", word: "stuck", message: overloaded},
		{err: actor.ErrOverloaded, status: later, code: "overloaded", word: "overloaded", message: overloaded},
		{
			// Nodes that do not know the reason try the call again, as they should.
			err: actor.ErrClassMissing, status: later, code: "class_missing", word: "not_owner", reason: "class_missing",
			message: "Not all nodes have this class, as in the middle of an upgrade. Nothing was done; try again. " +
				"If that does not help, give all nodes the same program.",
		},
		{
			err: actor.ErrNotOwner, status: later, code: "not_owner", word: "not_owner",
			message: "No node owns the object right now. Nothing was done; try again.",
		},
		{err: actor.ErrClosing, status: later, code: "closing", word: "closing", message: closing},
		{err: ErrClosed, status: later, code: "closing", message: closing},
		{
			err: actor.ErrStorageFull, status: http.StatusInsufficientStorage, code: "storage_full", word: "storage_full",
			message: "The node's disk is full. Nothing was done.",
		},
		{
			err: actor.ErrRefused, status: later, code: "refused", word: "refused",
			message: "The call's writes were refused. Nothing was done; try again.",
		},
		{
			err: actor.ErrKeyInProgress, status: http.StatusConflict, code: "idempotency_in_progress", word: "key_in_progress",
			message: "A call with this Idempotency-Key is running. Nothing was done; try again for its answer.",
		},
		{
			err: actor.ErrTooManyRequestKeys, status: http.StatusTooManyRequests, code: "too_many_idempotency_keys", word: "too_many_keys",
			message: "The object keeps as many answers under Idempotency-Keys as it may. Nothing was done; try again when some have " +
				"expired.",
		},
	}
}

// closing is what a client learns of a node that stops.
const closing = "The node is stopping. Nothing was done; try again."

// is reports whether an error is of a type.
func is[T error](err error) bool {
	_, ok := errors.AsType[T](err)
	return ok
}
