package actor

import "time"

// Limits on what an object can store and send. An operation that exceeds one fails without effect.
const (
	MaxNameBytes       = 1024
	MaxClassVersion    = 1 << 30
	MaxPending         = 10_000 // asynchronous operations per object
	MaxKeyBytes        = 2048
	MaxValueBytes      = 2 << 20
	MaxBatchBytes      = 16 << 20 // encoded writes between two yield points
	MaxKeysPerCall     = 128      // GetMany, PutMany and DeleteMany
	MaxListBytes       = 64 << 20 // the result of one List
	MaxSockets         = 32768    // per object
	MaxTags            = 10       // per socket
	MaxTagBytes        = 256
	MaxProtocolBytes   = 256 // a WebSocket subprotocol
	MaxAttachmentBytes = 16 << 10
	MaxAutoReplyBytes  = 2048 // each field of AutoReply
	MaxFrameBytes      = 8 << 20
	MaxReasonBytes     = 123 // RFC 6455: a control frame has at most 125 bytes, 2 are the code
)

// Default timeouts of a [Class].
const (
	DefaultHandlerTimeout = 30 * time.Second // between two yield points
	DefaultAlarmTimeout   = 15 * time.Minute // for a whole alarm handler
)

// DeactivateTimeout limits [BeforeDeactivateHandler.BeforeDeactivate], including its yield points.
const DeactivateTimeout = 2 * time.Second

// MinInterval is the shortest interval of a ticker.
const MinInterval = time.Millisecond

// Default sizes of a [Class].
const (
	DefaultMailbox     = 1024    // queued events per object
	DefaultObjectBytes = 2 << 10 // memory per idle object
)
