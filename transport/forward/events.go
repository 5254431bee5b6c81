package forward

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Events are optional hooks for metrics. They must not block.
type Events struct {
	Forwarded   func(end Outcome, took time.Duration) // one attempt on a peer has finished
	Retried     func()                                // a rejected request was sent again
	OwnerWaited func(took time.Duration)              // a request had to wait for an owner
}

func (e Events) withDefaults() Events {
	if e.Forwarded == nil {
		e.Forwarded = func(Outcome, time.Duration) {}
	}
	if e.Retried == nil {
		e.Retried = func() {}
	}
	if e.OwnerWaited == nil {
		e.OwnerWaited = func(time.Duration) {}
	}
	return e
}

// Outcome is the result of one forwarding attempt.
type Outcome uint8

// The possible outcomes.
const (
	Responded Outcome = iota
	Rejected          // certainly not run; can be retried
	Failed            // the owner's runtime returned an error
	Unknown           // may or may not have run
	Aborted           // the response broke off after its headers
	Canceled          // the client disconnected
)

// String returns the metric label.
func (e Outcome) String() string {
	return [...]string{"responded", "rejected", "failed", "unknown", "aborted", "canceled"}[e]
}

// Outcomes returns all outcomes.
func Outcomes() []Outcome {
	return []Outcome{Responded, Rejected, Failed, Unknown, Aborted, Canceled}
}

func outcomeOf(err error) Outcome {
	_, rejected := errors.AsType[*rejectedError](err)
	switch {
	case err == nil:
		return Responded
	case errors.Is(err, errResponseAborted):
		return Aborted
	case errors.Is(err, actor.ErrCallerLeft):
		return Canceled
	case errors.Is(err, actor.ErrOutcomeUnknown):
		return Unknown
	case rejected:
		return Rejected
	default:
		return Failed
	}
}
