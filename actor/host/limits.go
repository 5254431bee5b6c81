package host

import (
	"time"
)

// Timeouts.
const (
	blockTimeout = 30 * time.Second // BlockConcurrencyWhile, and the start of an object
	taskTimeout  = 15 * time.Minute // how long WaitUntil keeps an object in memory
	bodyTimeout  = 30 * time.Second // reading a body whose length is known
	bodySilence  = time.Second      // after which a body of unknown length is streamed
)

// Limits of what waits.
const (
	maxMailboxBytes   = 16 << 20
	bodyBytes         = 1 << 20   // read before the event starts
	answerBufferBytes = 64 << 10  // of an answer; what would run over is flushed
	answerQueueBytes  = 256 << 10 // flushed and not yet taken by the client; then the handler waits
	maxAlarmRuns      = 256       // alarm runs under way on one node
)

// Pauses after runs of alarms that the object's code did not break.
const (
	alarmPlatformGap = time.Second // before a run that the platform broke is tried again
	classGap         = time.Minute // likewise, if the node's program cannot run the object
)
