package host

import (
	"time"
)

// Timeouts.
const (
	blockTimeout = 30 * time.Second // BlockConcurrencyWhile, and the start of an object
	taskTimeout  = 15 * time.Minute // how long WaitUntil keeps an object in memory
	bodyTimeout  = 30 * time.Second // before a slow body of unknown length is streamed
	bodySilence  = time.Second      // before a stalled body of unknown length is streamed
)

// Buffer and queue limits.
const (
	maxMailboxBytes   = 16 << 20
	bodyBytes         = 1 << 20   // read before the event starts
	answerBufferBytes = 64 << 10  // a response is flushed at this size
	answerQueueBytes  = 256 << 10 // flushed but unread; more causes backpressure
	maxAlarmRuns      = 256       // concurrent alarms per node
)

// Retry delays after failures that the object's code did not cause.
const (
	alarmPlatformGap = time.Second // transient failures
	classGap         = time.Minute // the node cannot run the object
)
