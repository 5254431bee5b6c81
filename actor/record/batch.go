package record

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// Batch is the write set of one object between two outside waits: all of it
// takes effect, or nothing. The object's first batch carries its class; one that
// has no class, name, version, frame, automatic reply or socket change makes no record.
type Batch struct {
	Object  actor.ID
	Class   string // kept with the object's first write, so that an alarm finds its class
	Name    string // kept likewise; "" where the object has none or it is not known yet
	Version *int   // of the class, in the form of which everything is stored from now on; nil: as before

	Wipe   bool         // delete all keys, all pages and the alarm before the rest takes effect
	Writes []Write      // ascending by key (bytewise), each key once
	Pages  []PageChange // ascending by number, each page once

	Alarm   AlarmChange
	Sockets []SocketChange // in the order in which the object made them
	Auto    *AutoReplyChange

	Frame         uint64 // number of the last kept frame that the object has made so far; 0 = as in the batch before
	Outbox        OutboxChange
	DeleteIfEmpty bool // remove the object's record if it has no key, alarm, socket or automatic reply

	Idempotency []IdempotencyChange // what is kept for calls with a key
	Quarantine  *QuarantineState    // replaces the object's record of poison; zero removes it

	Checksums bool // store a checksum with each page of Pages
	Admin     AdminOp
}

// AdminOp marks a batch as an administrative write. Such a batch is applied even if its object is
// damaged. The operation takes effect after the batch's pages.
type AdminOp uint8

// The values are part of the disk format.
const (
	AdminNone    AdminOp = 0
	AdminRepair  AdminOp = 1 // remove the damage mark
	AdminStage   AdminOp = 2 // note that the inactive bank has pages
	AdminDiscard AdminOp = 3 // delete the inactive bank
	AdminSwap    AdminOp = 4 // activate the inactive bank, delete the other one, and remove the damage mark
)

// Write puts or deletes one key.
type Write struct {
	Key    string
	Value  []byte // tag byte and bytes; unused with Delete
	Delete bool
}

// AlarmOp says what a batch does to the object's alarm.
type AlarmOp uint8

// What a batch does to the object's alarm.
const (
	AlarmKeep   AlarmOp = 0
	AlarmSet    AlarmOp = 1 // Record replaces what is there
	AlarmDelete AlarmOp = 2
)

// AlarmChange changes the object's alarm.
type AlarmChange struct {
	Op     AlarmOp
	Record Alarm
	// If, unless zero, makes the change take effect only if an alarm is stored
	// whose Due is If (milliseconds): the end of a run must not touch an alarm
	// that was set meanwhile.
	If int64
}

// Alarm is an alarm as it is stored. Times are milliseconds of the Unix epoch.
type Alarm struct {
	Due       int64 // when it fires next
	Scheduled int64 // what the object asked for; differs from Due while it is retried
	Retries   uint8 // failed runs so far
}

// SocketOp says what happened to a socket.
type SocketOp uint8

// What happened to a socket. The numbers are part of the disk format.
const (
	SocketOpen    SocketOp = 1 // accepted: Tags, Protocol
	SocketClosed  SocketOp = 2 // gone, or closed by the object
	SocketAttach  SocketOp = 3 // Attachment replaces the one before; nil removes it
	SocketMessage SocketOp = 4 // message number Number has taken effect
	SocketSession SocketOp = 5 // belongs to Session, its client is at Conn, whose last message that took effect was Number
)

// SocketChange is one change to one socket.
type SocketChange struct {
	Op         SocketOp
	Socket     actor.SocketID
	Tags       []string
	Protocol   string
	Attachment []byte
	Number     uint64
	Session    Session
	Conn       actor.SocketID
}

// Session names a socket by what its client knows: SHA-256 of the session key and
// the path of the request. The key itself is kept nowhere. The zero value is none.
type Session [32]byte

// AutoReplyChange sets (Reply) or removes (nil) the object's automatic reply.
type AutoReplyChange struct {
	Reply *actor.AutoReply
}

// OutboxChange adds the frames of a batch to the object's outbox and removes
// those that have arrived.
type OutboxChange struct {
	Number    uint64   // of the first frame of Part
	Part      []byte   // the batch's kept frames, encoded; empty = none
	Delivered []uint64 // numbers of parts that are not needed any more, ascending
	// Acknowledged replaces what the state knows of gateways that are ahead of others,
	// in ascending order of their starts; nil keeps it, and empty removes it.
	Acknowledged []GatewayAck
}

// GatewayAck says that a gateway has the object's kept frames up to that number,
// although parts that have some of them are still needed for other gateways.
type GatewayAck struct {
	Gateway uint64
	Frame   uint64
}
