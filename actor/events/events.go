package events

import (
	"reflect"
	"time"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// Kind is the type of an event.
type Kind uint8

// Kinds of events.
const (
	Start Kind = iota
	Request
	Message
	Close
	Alarm
	Task
	ClearQuarantine // an operator clears the object's quarantine
	Import          // starts an object so that it is migrated before an import
	Deactivate      // BeforeDeactivate
	Call            // a durable call, or the failure method of one
	NamedAlarm
	Connection // a session has lost its connection, or that connection has proved to be alive
)

// String returns the metric label value.
func (k Kind) String() string {
	return [...]string{
		"start", "request", "message", "close", "alarm", "task", "clear_quarantine", "import", "deactivate", "durable_call", "named_alarm",
		"connection",
	}[k]
}

// Kinds returns all event kinds.
func Kinds() []Kind {
	return []Kind{Start, Request, Message, Close, Alarm, Task, ClearQuarantine, Import, Deactivate, Call, NamedAlarm, Connection}
}

// AlarmOutcome is the result of running an alarm handler.
type AlarmOutcome uint8

// Alarm outcomes.
const (
	AlarmDone    AlarmOutcome = iota
	AlarmFailed               // will be retried
	AlarmDropped              // failed with no retries left
)

// String returns the metric label value.
func (e AlarmOutcome) String() string { return [...]string{"done", "failed", "dropped"}[e] }

// AlarmOutcomes returns all alarm outcomes.
func AlarmOutcomes() []AlarmOutcome { return []AlarmOutcome{AlarmDone, AlarmFailed, AlarmDropped} }

// CallOutcome is the result of an attempt of a durable call, a named alarm or a failure method.
type CallOutcome string

// The values are metric labels.
const (
	CallDone    CallOutcome = "done"
	CallRetried CallOutcome = "retried"
	CallFailed  CallOutcome = "failed"      // it is not retried
	CallDead    CallOutcome = "dead_letter" // it has failed, and no failure method has handled that
)

// String returns the label.
func (o CallOutcome) String() string { return string(o) }

// CallOutcomes returns all outcomes.
func CallOutcomes() []CallOutcome { return []CallOutcome{CallDone, CallRetried, CallFailed, CallDead} }

// IdempotencyOutcome is the result of looking up a request's idempotency key.
type IdempotencyOutcome uint8

// Idempotency outcomes.
const (
	IdempotencyRun        IdempotencyOutcome = iota // the key is new, so the request runs
	IdempotencyReplayed                             // the stored response was returned
	IdempotencyInProgress                           // the original request is still running
	IdempotencyPartial                              // the original request started but stored no response
	IdempotencyKeyReused                            // the key was used for a different request
	IdempotencyNotStored                            // the original request completed, but its response was not stored
	IdempotencyExpired                              // a library's retry arrived too late
	IdempotencyBadTime                              // a library's first attempt disagreed with this node's clock
	IdempotencyNoRoom                               // the client has reached its limit of keys
	IdempotencyFailed                               // the key's record could not be read
)

// String returns the metric label value.
func (v IdempotencyOutcome) String() string {
	return [...]string{
		"run", "replayed", "in_progress", "partially_applied", "key_reused", "not_stored", "expired", "bad_time", "no_room", "failed",
	}[v]
}

// IdempotencyOutcomes returns all idempotency outcomes.
func IdempotencyOutcomes() []IdempotencyOutcome {
	return []IdempotencyOutcome{
		IdempotencyRun, IdempotencyReplayed, IdempotencyInProgress, IdempotencyPartial,
		IdempotencyKeyReused, IdempotencyNotStored, IdempotencyExpired, IdempotencyBadTime, IdempotencyNoRoom, IdempotencyFailed,
	}
}

// Hooks are the runtime's instrumentation callbacks. Each is optional and must not block.
type Hooks struct {
	Activated func(class string)                         // an activation has started
	Evicted   func(class string, hibernated bool)        // an idle object was deactivated; hibernated means that it has sockets
	Ended     func(class string, cause error)            // an activation ended before it was idle
	EventDone func(kind Kind, waited, ran time.Duration) // waited is the time spent at the input gate
	BatchDone func(bytes int, took time.Duration, err error)
	// AlarmRun is called when an alarm handler has returned or failed. AlarmDeferred is called when
	// the runtime could not complete an alarm and will retry it.
	AlarmRun      func(late time.Duration, retry bool, end AlarmOutcome)
	AlarmDeferred func()
	Call          func(outcome CallOutcome)
	GateTimeout   func(class string)
	Frames        func(kind record.FrameKind)          // a frame was handed to a gateway
	Broadcast     func(class string)                   // an object broadcast a message
	Published     func(kind record.UpdateKind)         // an object has published a message or a state
	OutboxOverrun func(class string, sockets int)      // sockets were closed because their gateway fell behind
	Idempotency   func(verdict IdempotencyOutcome)     // a request had an idempotency key
	Rejected      func(err error)                      // an event was not admitted
	SlowHandler   func(class string)                   // an object got a crash mark for a long-running handler
	StackLogged   func(class string)                   // a long-running handler's stack was logged
	Strike        func(class string, quarantined bool) // an object received a quarantine strike
	Resumed       func(class string)                   // a client resumed its session
	QuotaExceeded func(class string)                   // a write was rejected at an object's storage quota
	NearLimit     func(limit Limit, exceeded bool)     // an operation has used most of a limit, or has failed at it
	PageRead      func()                               // an SQL page was read from the state store
	PageSealed    func(patchBytes int)                 // a changed page was added to a batch
	// TimerRun is called when a timer starts to run. skipped counts the ticks of a Go class dropped before it.
	TimerRun func(late time.Duration, skipped int)
	// BeforeDeactivate reports the result of BeforeDeactivate, including the commit of its writes.
	BeforeDeactivate func(class string, err error)
	// Migrated reports the result of a class migration.
	Migrated func(class string, took time.Duration, err error)
}

// WithDefaults returns a copy of h in which nil hooks are replaced by no-ops.
func (h Hooks) WithDefaults() Hooks {
	none := reflect.ValueOf(Hooks{
		Activated:        func(string) {},
		Evicted:          func(string, bool) {},
		Ended:            func(string, error) {},
		EventDone:        func(Kind, time.Duration, time.Duration) {},
		BatchDone:        func(int, time.Duration, error) {},
		AlarmRun:         func(time.Duration, bool, AlarmOutcome) {},
		AlarmDeferred:    func() {},
		Call:             func(CallOutcome) {},
		GateTimeout:      func(string) {},
		Frames:           func(record.FrameKind) {},
		Broadcast:        func(string) {},
		Published:        func(record.UpdateKind) {},
		OutboxOverrun:    func(string, int) {},
		Idempotency:      func(IdempotencyOutcome) {},
		Rejected:         func(error) {},
		SlowHandler:      func(string) {},
		StackLogged:      func(string) {},
		Strike:           func(string, bool) {},
		Resumed:          func(string) {},
		QuotaExceeded:    func(string) {},
		NearLimit:        func(Limit, bool) {},
		PageRead:         func() {},
		PageSealed:       func(int) {},
		TimerRun:         func(time.Duration, int) {},
		BeforeDeactivate: func(string, error) {},
		Migrated:         func(string, time.Duration, error) {},
	})
	hooks := reflect.ValueOf(&h).Elem()
	for i := range hooks.NumField() {
		if hook := hooks.Field(i); hook.IsNil() {
			hook.Set(none.Field(i))
		}
	}
	return h
}

// Stats holds a host's gauges. They are not sampled atomically.
type Stats struct {
	Activations    int
	Hibernated     int   // objects that this host evicted with sockets still open
	Waiting        int64 // events that have not started yet
	Running        int64 // events that have started but not finished
	Stuck          int64 // handlers still running after their timeout
	Quarantined    int   // objects that this host has rejected and that are still in quarantine
	Damaged        int   // objects in this node's replicas that wait for a repair
	AlarmRuns      int   // alarm handlers in progress
	AlarmsDeferred int   // alarms that the runtime could not run and will retry

	// OldestCall and OldestDeadLetter are ages, or 0 if there is none. Only Host.StoredStats sets them.
	OldestCall, OldestDeadLetter time.Duration
}
