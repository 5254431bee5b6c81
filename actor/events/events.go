// Package events has what a host tells of as it happens: the kinds of events that objects
// handle, how alarms and calls with a key end, and the hooks that metrics are made of.
package events

import (
	"reflect"
	"time"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// Kind says what an event is.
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
)

// String returns the kind's name as it stands in metrics.
func (k Kind) String() string {
	return [...]string{"start", "request", "message", "close", "alarm", "task", "pardon", "import"}[k]
}

// Kinds returns all of them.
func Kinds() []Kind {
	return []Kind{Start, Request, Message, Close, Alarm, Task, ClearQuarantine, Import}
}

// AlarmOutcome says how a run of an alarm ended.
type AlarmOutcome uint8

// Ends of a run.
const (
	AlarmDone    AlarmOutcome = iota
	AlarmFailed               // it is tried again
	AlarmDropped              // it failed for the last time
)

// String returns the end's name as it stands in metrics.
func (e AlarmOutcome) String() string { return [...]string{"done", "failed", "dropped"}[e] }

// AlarmOutcomes returns all of them.
func AlarmOutcomes() []AlarmOutcome { return []AlarmOutcome{AlarmDone, AlarmFailed, AlarmDropped} }

// IdempotencyOutcome says what became of a call with an Idempotency-Key.
type IdempotencyOutcome uint8

// Verdicts on a call with a key.
const (
	IdempotencyRun        IdempotencyOutcome = iota // the key was not used before
	IdempotencyReplayed                             // it got the first answer
	IdempotencyInProgress                           // the call with its key runs
	IdempotencyPartial                              // the call with its key broke off after it had begun
	IdempotencyKeyReused                            // the key belongs to another request
	IdempotencyNoRoom                               // the object keeps as many answers as it may
	IdempotencyFailed                               // the record of the key could not be read
)

// String returns the verdict's name as it stands in metrics.
func (v IdempotencyOutcome) String() string {
	return [...]string{"run", "replayed", "in_progress", "partially_applied", "key_reused", "no_room", "failed"}[v]
}

// IdempotencyOutcomes returns all of them.
func IdempotencyOutcomes() []IdempotencyOutcome {
	return []IdempotencyOutcome{IdempotencyRun, IdempotencyReplayed, IdempotencyInProgress, IdempotencyPartial, IdempotencyKeyReused, IdempotencyNoRoom, IdempotencyFailed}
}

// Hooks are functions that the runtime calls as things happen: the seam for metrics.
// Each is optional and must not block.
type Hooks struct {
	Activated func(class string)                         // an activation has started
	Evicted   func(class string, hibernated bool)        // idle, left memory; hibernated: with sockets open
	Ended     func(class string, cause error)            // an activation ended before it was idle
	EventDone func(kind Kind, waited, ran time.Duration) // waited for the gate, ran until its end
	BatchDone func(bytes int, took time.Duration, err error)
	// AlarmRun tells of a run of an alarm that its object's code ended, or failed in.
	// Runs that the platform broke are told by AlarmDeferred: they come again.
	AlarmRun      func(late time.Duration, retry bool, end AlarmOutcome)
	AlarmDeferred func()
	GateTimeout   func(class string)
	Frames        func(kind record.FrameKind)          // a frame was handed to a gateway
	Broadcast     func(class string)                   // an object sent a message to all or many of its sockets
	OutboxOverrun func(class string, sockets int)      // a gateway was too far behind: its sockets of an object are closed
	Idempotency   func(verdict IdempotencyOutcome)     // a call with an Idempotency-Key
	Rejected      func(err error)                      // an event was refused at the door
	SlowHandler   func(class string)                   // a handler has run for long enough to be suspect
	StackLogged   func(class string)                   // and for so long that its stack was logged
	Strike        func(class string, quarantined bool) // an object got a strike
	Resumed       func(class string)                   // a client came back to its socket by another connection
	PageRead      func()                               // a page of a database was read from the state database
	PageSealed    func(patchBytes int)                 // a changed page went into a batch
	// Migrated tells of a run of Migrate; err is why it failed.
	Migrated func(class string, took time.Duration, err error)
}

// WithDefaults returns the hooks with functions that do nothing in place of those that are nil,
// so that the runtime calls each without a look.
func (h Hooks) WithDefaults() Hooks {
	none := reflect.ValueOf(Hooks{
		Activated:     func(string) {},
		Evicted:       func(string, bool) {},
		Ended:         func(string, error) {},
		EventDone:     func(Kind, time.Duration, time.Duration) {},
		BatchDone:     func(int, time.Duration, error) {},
		AlarmRun:      func(time.Duration, bool, AlarmOutcome) {},
		AlarmDeferred: func() {},
		GateTimeout:   func(string) {},
		Frames:        func(record.FrameKind) {},
		Broadcast:     func(string) {},
		OutboxOverrun: func(string, int) {},
		Idempotency:   func(IdempotencyOutcome) {},
		Rejected:      func(error) {},
		SlowHandler:   func(string) {},
		StackLogged:   func(string) {},
		Strike:        func(string, bool) {},
		Resumed:       func(string) {},
		PageRead:      func() {},
		PageSealed:    func(int) {},
		Migrated:      func(string, time.Duration, error) {},
	})
	hooks := reflect.ValueOf(&h).Elem()
	for i := range hooks.NumField() {
		if hook := hooks.Field(i); hook.IsNil() {
			hook.Set(none.Field(i))
		}
	}
	return h
}
