package actor

import (
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// What the packages below this one share with classes has its name here too: a class
// needs no other package.

// ID names one object of one class.
type ID = record.ID

// SocketID names a client's socket for as long as it is open.
type SocketID = record.SocketID

// Message is one WebSocket message.
type Message = record.Message

// The two kinds of messages.
const (
	Text   = record.Text
	Binary = record.Binary
)

// CloseInfo says how a socket ended.
type CloseInfo = record.CloseInfo

// AutoReply is a pair of texts that gateways answer for an object, see [State.SetAutoReply].
type AutoReply = record.AutoReply

// MaxNameBytes bounds the name of an object.
const MaxNameBytes = record.MaxNameBytes

// Errors of names, IDs and keys that a client gave.
var (
	ErrBadName        = record.ErrBadName
	ErrBadID          = record.ErrBadID
	ErrIdempotencyKey = idempotency.ErrKey
)

// Outcomes of a call or a write, see package record: refused means that it certainly had
// no effect, unknown that it cannot be known yet. ErrNotOwner, ErrOverloaded and ErrStorageFull
// are refusals with a reason.
var (
	ErrRejected       = record.ErrRejected
	ErrNotOwner       = record.ErrNotOwner
	ErrOverloaded     = record.ErrOverloaded
	ErrStorageFull    = record.ErrStorageFull
	ErrOutcomeUnknown = record.ErrOutcomeUnknown
	ErrCallerLeft     = record.ErrCallerLeft
)
