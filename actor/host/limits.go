package host

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor/idempotency"
)

// Timeouts.
const (
	blockTimeout     = 30 * time.Second // BlockConcurrencyWhile, and the start of an object
	taskTimeout      = 15 * time.Minute // how long WaitUntil keeps an object in memory
	bodyTimeout      = 30 * time.Second // before a slow body of unknown length is streamed
	bodyStallTimeout = time.Second      // before a stalled body of unknown length is streamed
)

// maxBufferedBody is the largest request body that is read before the event starts.
const maxBufferedBody = idempotency.MaxBodyBytes

// Buffer and queue limits.
const (
	maxMailboxBytes     = 16 << 20
	responseBufferBytes = 64 << 10  // a response is flushed at this size
	responseQueueBytes  = 256 << 10 // flushed but unread bytes above which the handler must wait
	maxAlarmRuns        = 256       // concurrent alarms per node
)

// maxRestartAttempts limits the attempts to restart an object with timers; see restartLocked.
const maxRestartAttempts = 30

// Retry delays after failures that the object's code did not cause.
const (
	transientRetryDelay  = time.Second // transient failures
	unrunnableRetryDelay = time.Minute // the node cannot run the object
)
