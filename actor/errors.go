package actor

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
)

// Errors returned to the code of a class.
var (
	// ErrNotInHandler means that a method was called with the context of a handler that is not
	// running. That handler has returned, is waiting at a yield point, or belongs to another object.
	ErrNotInHandler = errors.New("actor: the context's handler is not running: it has returned, has yielded, or belongs to another object")
	// ErrEnded means that the activation has ended. Its handlers can have no further effect.
	ErrEnded = errors.New("actor: the activation has ended")
	// ErrInTransaction rejects an operation, such as a yield point, during a transaction or
	// migration.
	ErrInTransaction = errors.New("actor: the operation is not allowed in a transaction")
	// ErrRolledBack means that the transaction was already committed or rolled back.
	ErrRolledBack = errors.New("actor: the transaction has already ended")
	// ErrKey rejects an invalid storage key.
	ErrKey = fmt.Errorf("actor: a key must be 1 to %d bytes of valid UTF-8", MaxKeyBytes)
	// ErrValueTooLarge rejects a value above MaxValueBytes.
	ErrValueTooLarge = fmt.Errorf("actor: value larger than %d bytes", MaxValueBytes)
	// ErrObjectFull rejects a write that would take an object above its storage quota; see
	// [Class.StorageBytes].
	ErrObjectFull = errors.New("actor: the object has reached its storage quota; delete data first")
	// ErrBatchTooLarge rejects a write that would exceed MaxBatchBytes.
	ErrBatchTooLarge = fmt.Errorf("actor: more than %d bytes written between two yield points", MaxBatchBytes)
	// ErrTooManyKeys rejects an operation on more than MaxKeysPerCall keys.
	ErrTooManyKeys = fmt.Errorf("actor: more than %d keys in one call", MaxKeysPerCall)
	// ErrListTooLarge means that the result of List would exceed MaxListBytes.
	ErrListTooLarge = fmt.Errorf("actor: the list result exceeds %d bytes; set Limit", MaxListBytes)
	// ErrListOptions rejects invalid ListOptions.
	ErrListOptions = errors.New("actor: invalid list options: Start and StartAfter are mutually exclusive, and Limit must not be negative")
	// ErrEncoding means that a value was stored with a different Encoding than requested.
	ErrEncoding = errors.New("actor: the stored value has another encoding")
	// ErrNoAlarm rejects SetAlarm for an object that does not implement AlarmHandler.
	ErrNoAlarm = errors.New("actor: the class has no Alarm method")
	// ErrTooMuchPending wraps ErrOverloaded. The object has MaxPending operations in progress.
	ErrTooMuchPending = fmt.Errorf("%w: more than %d pending operations in one object", ErrOverloaded, MaxPending)
	// ErrInterval rejects a ticker whose interval is below MinInterval.
	ErrInterval = fmt.Errorf("actor: the interval of a ticker must be at least %v", MinInterval)
	// ErrAlarmTime rejects an alarm at or before the Unix epoch.
	ErrAlarmTime = errors.New("actor: an alarm needs a time after the Unix epoch")
	// ErrNotUpgrade rejects AcceptSocket for a request that is not a WebSocket upgrade, or whose
	// response has begun.
	ErrNotUpgrade = errors.New("actor: the request is not a WebSocket upgrade")
	// ErrTooManySockets means that the object has reached Class.Sockets.
	ErrTooManySockets = errors.New("actor: the object has reached its socket limit")
	// ErrTags rejects invalid socket tags.
	ErrTags = fmt.Errorf("actor: a socket can have at most %d tags of up to %d bytes", MaxTags, MaxTagBytes)
	// ErrProtocol rejects a subprotocol that is too long or that the client did not offer.
	ErrProtocol = fmt.Errorf("actor: the subprotocol must be offered by the client and have at most %d bytes", MaxProtocolBytes)
	// ErrAttachmentTooLarge rejects an attachment above MaxAttachmentBytes.
	ErrAttachmentTooLarge = fmt.Errorf("actor: attachment larger than %d bytes", MaxAttachmentBytes)
	// ErrAutoReply rejects an AutoReply that is too long or not valid UTF-8.
	ErrAutoReply = fmt.Errorf("actor: the request and response of an auto-reply are limited to %d bytes each", MaxAutoReplyBytes)
	// ErrSocketClosed means that the socket is closed.
	ErrSocketClosed = errors.New("actor: the socket is closed")
	// ErrCloseCode rejects an invalid close code or reason.
	ErrCloseCode = fmt.Errorf(
		"actor: a close code must be 1000 to 1003, 1007 to 1014, or 3000 to 4999; "+
			"a reason needs a code and has at most %d bytes of UTF-8",
		MaxReasonBytes,
	)
	// ErrFrameTooLarge rejects a message above MaxFrameBytes.
	ErrFrameTooLarge = fmt.Errorf("actor: message larger than %d bytes", MaxFrameBytes)
	// ErrNotText rejects a text message that is not valid UTF-8.
	ErrNotText = errors.New("actor: a text message must be valid UTF-8")
	// ErrUnknownClass means that no class has that name.
	ErrUnknownClass = errors.New("actor: unknown class")
)

// Errors returned to the caller of an object. A rejected request has had no effect.
var (
	// ErrClassMissing wraps ErrNotOwner. The owner cannot run the object's class, for example
	// during a rolling upgrade.
	ErrClassMissing = fmt.Errorf("%w: the owner cannot run the object's class", ErrNotOwner)
	// ErrInternalOnly rejects a client's request to an internal class or method.
	ErrInternalOnly = errors.New("actor: the class or method is internal; only other objects may call it")
	// ErrMailboxFull wraps ErrOverloaded. Too many events are queued for the object.
	ErrMailboxFull = fmt.Errorf("%w: the object's mailbox is full", ErrOverloaded)
	// ErrStuck wraps ErrOverloaded. A handler of the object has timed out and is still running.
	ErrStuck = fmt.Errorf("%w: a handler of the object timed out and has not returned", ErrOverloaded)
	// ErrDamaged wraps ErrOverloaded. A committed write to the object could not be applied, so the
	// object does not run until an operator repairs it. Its acknowledged writes are intact.
	ErrDamaged = fmt.Errorf("%w: the object is damaged and needs repair", ErrOverloaded)
	// ErrClosing rejects a request because the node is stopping.
	ErrClosing = errors.New("actor: the node is stopping")
	// ErrBodyTimeout rejects a request whose body did not arrive in time.
	ErrBodyTimeout = errors.New("actor: the request body did not arrive in time")
	// ErrBody rejects a request whose body could not be read.
	ErrBody = errors.New("actor: the request body could not be read")
	// ErrSession rejects a request with an invalid session key, or with several.
	ErrSession = errors.New("actor: invalid or repeated session key")
	// ErrIdempotencyKey rejects a malformed Idempotency-Key.
	ErrIdempotencyKey = errors.New("actor: an Idempotency-Key must be one string of 1 to 255 visible ASCII characters, optionally quoted")
	// ErrKeyedBody rejects a request that has an idempotency key and a body too large to buffer.
	// The whole body is needed to check that a retry matches the original request.
	ErrKeyedBody = errors.New("actor: the body is too large for a request with an Idempotency-Key")
	// ErrKeyReused rejects a request whose idempotency key was used for a different request.
	ErrKeyReused = errors.New("actor: the Idempotency-Key was used for another request")
	// ErrKeyInProgress rejects a retry while the original request is running.
	ErrKeyInProgress = errors.New("actor: a request with this Idempotency-Key is in progress")
	// ErrPartiallyApplied rejects a retry because the original request was interrupted, and some of
	// its writes may have committed.
	ErrPartiallyApplied = errors.New("actor: a request with this Idempotency-Key was interrupted and may be partially applied")
	// ErrResponseNotStored answers a retry whose original request has completed, if the response was too
	// large to store or has been deleted with the object.
	ErrResponseNotStored = errors.New("actor: a request with this Idempotency-Key has completed, but its response was not stored")
	// ErrTooManyIdempotencyKeys rejects a request because its client has too many idempotency keys in
	// the object.
	ErrTooManyIdempotencyKeys = errors.New("actor: the client has reached its limit of idempotency keys in this object")
	// ErrHandlerTimeout means that a handler exceeded its time limit. Writes since the last yield
	// point are discarded.
	ErrHandlerTimeout = errors.New("actor: the handler timed out")
	// ErrAborted means that the object called State.Abort, or was reset.
	ErrAborted = errors.New("actor: the object aborted its activation")
)

// FaultError reports a failure in the object's code, such as a panic or a constructor error. The
// details are withheld from the caller and logged under ID.
type FaultError struct {
	ID string
}

// Error implements error.
func (e *FaultError) Error() string { return "actor: the object failed, fault " + e.ID }

// Outcomes of a commit. The first four are rejections. Treat any other commit error as an unknown
// outcome.
var (
	// ErrRejected means that the batch was certainly not applied and never will be.
	ErrRejected = errors.New("actor: write rejected, certainly not applied")
	// ErrNotOwner is a rejection: this node does not own the object's shard.
	ErrNotOwner = errors.New("actor: this node does not own the object's shard")
	// ErrOverloaded is a rejection: a resource limit was reached.
	ErrOverloaded = errors.New("actor: overloaded")
	// ErrStorageFull is a rejection: the owner's disk is full.
	ErrStorageFull = errors.New("actor: the disk of the owner is full")
	// ErrOutcomeUnknown means that the write may or may not be applied, now or later. It must not
	// be reported as a rejection.
	ErrOutcomeUnknown = errors.New("actor: outcome unknown")
	// ErrCallerLeft means that the caller stopped waiting for the response. A handler that has
	// started continues.
	ErrCallerLeft = errors.New("actor: the caller canceled the request or disconnected")
)

// Errors for invalid object names and IDs.
var (
	ErrBadName = fmt.Errorf("actor: a name must be 1 to %d bytes of valid UTF-8", MaxNameBytes)
	ErrBadID   = errors.New("actor: invalid object ID: want 64 hex digits issued by this cluster for this class")
)

// NewFaultError returns a FaultError with a random ID.
func NewFaultError() *FaultError {
	var id [8]byte
	rand.Read(id[:]) // cannot fail
	return &FaultError{ID: hex.EncodeToString(id[:])}
}
