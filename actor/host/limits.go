package host

import (
	"time"
)

// Timeouts.
const (
	blockTimeout = 30 * time.Second // BlockConcurrencyWhile, and the start of an object
	taskTimeout  = 15 * time.Minute // how long WaitUntil keeps an object in memory
)

// Buffer and queue limits.
const (
	maxMailboxBytes = 16 << 20
	maxAlarmRuns    = 256 // concurrent alarms per node
)

// maxRestartAttempts limits the attempts to restart an object with timers; see restartLocked.
const maxRestartAttempts = 30

// Retry delays after failures that the object's code did not cause.
const (
	transientRetryDelay  = time.Second // transient failures
	unrunnableRetryDelay = time.Minute // the node cannot run the object
)
