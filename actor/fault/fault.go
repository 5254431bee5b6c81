// Package fault names deliberate mistakes of the runtime and of the sockets' relay. Tests of checkers build them in, to show that
// the mistake would be noticed; nothing else does. They exist only in programs
// that are built with the tag "faults".
package fault

// Fault is a deliberate mistake.
type Fault uint8

// What a broken host does wrong.
const (
	// NoOutputGate lets outputs wait for no write.
	NoOutputGate Fault = iota
	// NoOwnershipProof lets outputs wait for no proof of the ownership.
	NoOwnershipProof
	// ReorderOutputs lets a proof send the first output last.
	ReorderOutputs
	// VolatileMarks keeps marks of suspect handlers in memory only.
	VolatileMarks
	// IgnoreMarks takes marks that are found for no strikes.
	IgnoreMarks
	// EarlyStrike takes one panic for a strike.
	EarlyStrike
	// NoCallOrder gives calls of one stub no place among each other.
	NoCallOrder
	// EarlyResponse commits the answer under a request key before the writes.
	EarlyResponse
	// Rerun runs a call again that has started.
	Rerun
	// OneFingerprint takes every request with the same key for the same request.
	OneFingerprint
	// EagerReplay returns an answer again without a proof.
	EagerReplay
	// NoReplay does not send again what a client missed that resumes its session.
	NoReplay
	// EarlyHandover hands a shard over without waiting for its calls.
	EarlyHandover
	// EarlyAlarm runs every alarm a second before it is due.
	EarlyAlarm
)

// What a broken relay does wrong.
const (
	// NoResend does not send messages again that were not acknowledged.
	NoResend Fault = iota + 16
	// NoDeduplication does not drop kept frames that have come before.
	NoDeduplication
	// AnySender lets frames count whichever node sends them.
	AnySender
	// AckUnconfirmed acknowledges what clients with a session may not have got.
	AckUnconfirmed
)
