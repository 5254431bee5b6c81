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

// AlarmEnd says how a run of an alarm ended.
type AlarmEnd uint8

// Ends of a run.
const (
	AlarmDone    AlarmEnd = iota
	AlarmFailed           // it is tried again
	AlarmDropped          // it failed for the last time
)

// String returns the end's name as it stands in metrics.
func (e AlarmEnd) String() string { return [...]string{"done", "failed", "dropped"}[e] }

// AlarmEnds returns all of them.
func AlarmEnds() []AlarmEnd { return []AlarmEnd{AlarmDone, AlarmFailed, AlarmDropped} }

// KeyedVerdict says what became of a call with an Idempotency-Key.
type KeyedVerdict uint8

// Verdicts on a call with a key.
const (
	KeyedRuns       KeyedVerdict = iota // the key was not used before
	KeyedReplayed                       // it got the first answer
	KeyedInProgress                     // the call with its key runs
	KeyedPartial                        // the call with its key broke off after it had begun
	KeyedReused                         // the key belongs to another request
	KeyedNoRoom                         // the object keeps as many answers as it may
	KeyedUnknown                        // the record of the key could not be read
)

// String returns the verdict's name as it stands in metrics.
func (v KeyedVerdict) String() string {
	return [...]string{"run", "replayed", "in_progress", "partially_applied", "key_reused", "no_room", "failed"}[v]
}

// KeyedVerdicts returns all of them.
func KeyedVerdicts() []KeyedVerdict {
	return []KeyedVerdict{KeyedRuns, KeyedReplayed, KeyedInProgress, KeyedPartial, KeyedReused, KeyedNoRoom, KeyedUnknown}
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
	AlarmRun      func(late time.Duration, retry bool, end AlarmEnd)
	AlarmDeferred func()
	GateTimeout   func(class string)
	Frames        func(kind record.FrameKind)          // a frame was handed to a gateway
	Broadcast     func(class string)                   // an object sent a message to all or many of its sockets
	OutboxOverrun func(class string, sockets int)      // a gateway was too far behind: its sockets of an object are closed
	Keyed         func(verdict KeyedVerdict)           // a call with an Idempotency-Key
	Refused       func(err error)                      // an event was refused at the door
	Marked        func(class string)                   // a handler has run for long enough to be suspect
	Reported      func(class string)                   // and for so long that its stack was logged
	Struck        func(class string, quarantined bool) // an object got a strike
	Resumed       func(class string)                   // a client came back to its socket by another connection
	PageRead      func()                               // a page of a database was read from the state database
	PageSealed    func(patchBytes int)                 // a changed page went into a batch
	// Migrated tells of a run of Migrate; err is why it failed.
	Migrated func(class string, took time.Duration, err error)
}

// Filled returns the hooks with functions that do nothing in place of those that are nil,
// so that the runtime calls each without a look.
func (h Hooks) Filled() Hooks {
	none := reflect.ValueOf(Hooks{
		Activated:     func(string) {},
		Evicted:       func(string, bool) {},
		Ended:         func(string, error) {},
		EventDone:     func(Kind, time.Duration, time.Duration) {},
		BatchDone:     func(int, time.Duration, error) {},
		AlarmRun:      func(time.Duration, bool, AlarmEnd) {},
		AlarmDeferred: func() {},
		GateTimeout:   func(string) {},
		Frames:        func(record.FrameKind) {},
		Broadcast:     func(string) {},
		OutboxOverrun: func(string, int) {},
		Keyed:         func(KeyedVerdict) {},
		Refused:       func(error) {},
		Marked:        func(string) {},
		Reported:      func(string) {},
		Struck:        func(string, bool) {},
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
