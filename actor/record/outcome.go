package record

import "errors"

// Outcomes of a commit. An error that is neither of the first three is unknown
// too: without a proof that a batch was not applied, nothing may say so.
var (
	// ErrRejected means that the batch was certainly not applied and never will be.
	ErrRejected = errors.New("actor: batch refused, certainly not applied")
	// ErrNotOwner is a refusal because this node does not own the object's shard now.
	ErrNotOwner = errors.New("actor: this node does not own the object's shard")
	// ErrOverloaded is a refusal because a named bound was reached; nothing ran.
	ErrOverloaded = errors.New("actor: overloaded")
	// ErrStorageFull is a refusal because the node's disk has no room left for writes.
	ErrStorageFull = errors.New("actor: the disk of the owner is full")
	// ErrOutcomeUnknown means that it is not known yet whether the batch was or
	// will be applied. It is not a failure and must not be shown as one.
	ErrOutcomeUnknown = errors.New("actor: outcome unknown")
	// ErrCallerLeft means that the caller does not wait for the answer any more. The event, if
	// it has begun, goes on.
	ErrCallerLeft = errors.New("actor: the caller left")
)
