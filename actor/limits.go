package actor

import "time"

// Limits of what a class may store and send. Each is checked before anything is
// written, and has an error of its own.
const (
	MaxNameBytes       = 1024
	MaxClassVersion    = 1 << 30
	MaxPending         = 10_000 // asynchronous operations per object
	MaxBlocks          = 64     // nesting depth of State.Block
	MaxKeyBytes        = 2048
	MaxValueBytes      = 2 << 20
	MaxBatchBytes      = 16 << 20 // of all that is written between two outside waits, encoded
	MaxKeysPerCall     = 128      // of the multi-key forms
	MaxListBytes       = 64 << 20 // of one List
	MaxSockets         = 32768    // of one object
	MaxTags            = 10       // of one socket
	MaxTagBytes        = 256
	MaxProtocolBytes   = 256 // of a socket's subprotocol
	MaxAttachmentBytes = 16 << 10
	MaxAutoReplyBytes  = 2048 // of the request and of the reply
	MaxFrameBytes      = 8 << 20
	MaxReasonBytes     = 123 // RFC 6455: a control frame has at most 125 bytes, 2 are the code
)

// Limits of how long things may take.
const (
	DefaultHandlerTimeout = 30 * time.Second // a handler holding the gate
	DefaultAlarmTimeout   = 15 * time.Minute // a run of Alarm
)

// Defaults of a class.
const (
	DefaultMailbox     = 1024    // events that wait for one object
	DefaultObjectBytes = 2 << 10 // that an idle object takes in memory
)
